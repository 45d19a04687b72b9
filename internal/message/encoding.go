package message

import "encoding/binary"

// A Text holds its Message as a string, so that it is immutable and comparable. The encoding never leaves the process.

func appendText(b []byte, text string) []byte {
	return append(binary.AppendVarint(b, int64(len(text))), text...)
}

func appendMessage(b []byte, m Message) []byte {
	b = appendText(b, m.Code)
	b = appendText(b, m.Field)
	b = binary.AppendVarint(b, int64(len(m.Values)))
	for _, v := range m.Values {
		b = appendText(b, v.Name)
		b = appendText(b, string(v.Type))
		b = appendText(b, v.Text)
		b = binary.AppendVarint(b, v.Number)
		b = binary.AppendVarint(b, int64(len(v.Items)))
		for _, item := range v.Items {
			b = appendText(b, item)
		}
		if v.Message == nil {
			b = binary.AppendVarint(b, 0)
		} else {
			b = appendMessage(binary.AppendVarint(b, 1), *v.Message)
		}
	}
	return b
}

// decoder reads what appendMessage has written.
type decoder struct{ rest string }

func (d *decoder) number() int64 {
	n, size := binary.Varint([]byte(d.rest[:min(len(d.rest), binary.MaxVarintLen64)]))
	d.rest = d.rest[size:]
	return n
}

func (d *decoder) text() string {
	size := d.number()
	text := d.rest[:size]
	d.rest = d.rest[size:]
	return text
}

func (d *decoder) message() (m Message) {
	m.Code = d.text()
	m.Field = d.text()
	for range d.number() {
		var v Value
		v.Name = d.text()
		v.Type = Type(d.text())
		v.Text = d.text()
		v.Number = d.number()
		for range d.number() {
			v.Items = append(v.Items, d.text())
		}
		if d.number() == 1 {
			inner := d.message()
			v.Message = &inner
		}
		m.Values = append(m.Values, v)
	}
	return m
}
