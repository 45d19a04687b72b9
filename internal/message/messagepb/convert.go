// Package messagepb is how a message.Text is stored and sent: its English in a string field, and a Message in the field beside it.
package messagepb

import (
	"strings"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	"quorate/internal/message"
)

// Of returns the code and the values of a text, or nil if it has none.
func Of(t message.Text) *Message {
	if !t.IsCoded() {
		return nil
	}
	return encode(t.Message())
}

// Split returns the two fields of a text.
func Split(t message.Text) (string, *Message) { return t.String(), Of(t) }

// AllOf is Of for a list. A text without a code has an empty Message, which keeps the places of the others.
func AllOf(texts []message.Text) (out []*Message) {
	for _, t := range texts {
		m := Of(t)
		if m == nil {
			m = &Message{}
		}
		out = append(out, m)
	}
	return out
}

// SplitAll is Split for a list.
func SplitAll(texts []message.Text) ([]string, []*Message) {
	return message.Strings(texts), AllOf(texts)
}

// Text returns the text that has this code and the given English. m may be nil.
func (m *Message) Text(english string) message.Text {
	if m == nil {
		return message.Plain(english)
	}
	return message.New(english, m.decode())
}

// Texts is Text for a list.
func Texts(coded []*Message, english []string) []message.Text {
	out := message.Plains(english)
	if len(coded) == len(english) {
		for i, m := range coded {
			out[i] = m.Text(english[i])
		}
	}
	return out
}

// valid makes a user's value fit for a protobuf string. A sentence may have shown its bytes as escapes.
func valid(text string) string { return strings.ToValidUTF8(text, "\uFFFD") }

func encode(m message.Message) *Message {
	out := &Message{Code: m.Code, Field: m.Field}
	for _, v := range m.Values {
		value := &MessageValue{Name: v.Name, Type: string(v.Type), Text: valid(v.Text), Number: v.Number}
		for _, item := range v.Items {
			value.Items = append(value.Items, valid(item))
		}
		if v.Message != nil {
			value.Message = encode(*v.Message)
		}
		out.Values = append(out.Values, value)
	}
	return out
}

func (m *Message) decode() message.Message {
	out := message.Message{Code: m.Code, Field: m.Field}
	for _, v := range m.Values {
		value := message.Value{Name: v.Name, Type: message.Type(v.Type), Text: v.Text, Number: v.Number, Items: v.Items}
		if v.Message != nil {
			inner := v.Message.decode()
			value.Message = &inner
		}
		out.Values = append(out.Values, value)
	}
	return out
}

// prefix begins the name of each field of the type Message.
const prefix = "coded_"

// IsCoded reports whether a field has the code of another field's sentence.
func IsCoded(f protoreflect.FieldDescriptor) bool {
	value := f
	if f.IsMap() {
		value = f.MapValue()
	}
	return value.Message() != nil && value.Message().FullName() == "quorate.Message" && strings.HasPrefix(string(f.Name()), prefix)
}

// CodedField returns the field that has the code of a field's sentence, or nil.
func CodedField(f protoreflect.FieldDescriptor) protoreflect.FieldDescriptor {
	return f.ContainingMessage().Fields().ByName(prefix + f.Name())
}

// Change replaces each text of m that can have a code, but not those of its maps or of the messages within m.
func Change(m proto.Message, change func(message.Text) message.Text) {
	in := m.ProtoReflect()
	fields := in.Descriptor().Fields()
	for i := range fields.Len() {
		field := fields.Get(i)
		coded := CodedField(field)
		if coded == nil || field.IsMap() || !in.Has(field) {
			continue
		}
		if field.IsList() {
			changeList(in.Mutable(field).List(), in.Mutable(coded).List(), change)
			continue
		}
		old, _ := in.Get(coded).Message().Interface().(*Message)
		english, code := Split(change(old.Text(in.Get(field).String())))
		in.Set(field, protoreflect.ValueOfString(english))
		in.Clear(coded)
		if code != nil {
			in.Set(coded, protoreflect.ValueOfMessage(code.ProtoReflect()))
		}
	}
}

func changeList(english, coded protoreflect.List, change func(message.Text) message.Text) {
	if coded.Len() != english.Len() {
		coded.Truncate(0)
	}
	for i := range english.Len() {
		var old *Message
		if coded.Len() > 0 {
			old, _ = coded.Get(i).Message().Interface().(*Message)
		}
		text := change(old.Text(english.Get(i).String()))
		english.Set(i, protoreflect.ValueOfString(text.String()))
		if coded.Len() > 0 {
			coded.Set(i, protoreflect.ValueOfMessage(AllOf([]message.Text{text})[0].ProtoReflect()))
		}
	}
}

// EqualWithoutCodes is proto.Equal for a report and what the database has stored of one, which lacks the codes in an older format.
func EqualWithoutCodes(a, b proto.Message) bool {
	if proto.Equal(a, b) {
		return true
	}
	a, b = proto.Clone(a), proto.Clone(b)
	Strip(a)
	Strip(b)
	return proto.Equal(a, b)
}

// Strip removes all codes from m, and from the messages within it.
func Strip(m proto.Message) { strip(m.ProtoReflect()) }

func strip(m protoreflect.Message) {
	m.Range(func(f protoreflect.FieldDescriptor, v protoreflect.Value) bool {
		switch {
		case IsCoded(f):
			m.Clear(f)
		case f.IsMap() && f.MapValue().Message() != nil:
			v.Map().Range(func(_ protoreflect.MapKey, item protoreflect.Value) bool {
				strip(item.Message())
				return true
			})
		case f.IsMap() || f.Message() == nil:
		case f.IsList():
			for i := range v.List().Len() {
				strip(v.List().Get(i).Message())
			}
		default:
			strip(v.Message())
		}
		return true
	})
}
