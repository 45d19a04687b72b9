// Package limit enforces the options max_bytes and max_items on the requests of a service, before any handler sees them. It also
// keeps long inputs out of error messages.
package limit

import (
	"fmt"
	"strings"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	"quorate/internal/fieldpb"
	"quorate/internal/message/messagepb"
)

// Bytes returns the maximum length of a field's strings, or 0 if it declares none.
func Bytes(f protoreflect.FieldDescriptor) int {
	return int(proto.GetExtension(f.Options(), fieldpb.E_MaxBytes).(uint32))
}

// Items returns the maximum number of elements of a list or a map, or 0 if it declares none.
func Items(f protoreflect.FieldDescriptor) int {
	return int(proto.GetExtension(f.Options(), fieldpb.E_MaxItems).(uint32))
}

// LargestField returns the highest max_bytes in a message, at any depth. The message must not contain itself.
func LargestField(d protoreflect.MessageDescriptor) (largest int) {
	for i := range d.Fields().Len() {
		f := d.Fields().Get(i)
		largest = max(largest, Bytes(f))
		if f.Message() != nil && !messagepb.IsCoded(f) {
			largest = max(largest, LargestField(f.Message()))
		}
	}
	return largest
}

// Check returns an error for the first field that exceeds its limit. A string or list without a limit must be empty.
func Check(request proto.Message) error {
	return walk(request.ProtoReflect(), "", checkItems, checkText)
}

func checkItems(f protoreflect.FieldDescriptor, path string, count int) error {
	if count <= Items(f) {
		return nil
	}
	return fmt.Errorf("%s has %d entries, but may have at most %d: give fewer at once", path, count, Items(f))
}

func checkText(f protoreflect.FieldDescriptor, path string, v protoreflect.Value) error {
	text, isText := v.Interface().(string)
	data, _ := v.Interface().([]byte)
	size := max(len(text), len(data))
	if size <= Bytes(f) {
		return nil
	}
	if isText && isPublic(f) {
		path += fmt.Sprintf(" %q", startOf(text))
	}
	return fmt.Errorf("%s has %d bytes, but may have at most %d: shorten it", path, size, Bytes(f))
}

func isPublic(f protoreflect.FieldDescriptor) bool {
	mark := proto.GetExtension(f.Options(), fieldpb.E_Secrecy).(fieldpb.Secrecy)
	return mark == fieldpb.Secrecy_SECRECY_UNSPECIFIED || mark == fieldpb.Secrecy_NO
}

// quotedStart is how many bytes of a long input an error shows.
const quotedStart = 40

func startOf(text string) string {
	if len(text) <= quotedStart {
		return text
	}
	return strings.ToValidUTF8(text[:quotedStart], "") + "…"
}

type (
	listVisitor  func(f protoreflect.FieldDescriptor, path string, count int) error
	valueVisitor func(f protoreflect.FieldDescriptor, path string, v protoreflect.Value) error
)

// walk visits each list and map that is set in a message, and then each value that is not a message, until a visitor fails.
func walk(m protoreflect.Message, prefix string, list listVisitor, value valueVisitor) error {
	fields := m.Descriptor().Fields()
	for i := range fields.Len() {
		f := fields.Get(i)
		if !m.Has(f) || messagepb.IsCoded(f) { // a request may echo a response's code, which no handler reads
			continue
		}
		if err := walkField(f, m.Get(f), prefix+string(f.Name()), list, value); err != nil {
			return err
		}
	}
	return nil
}

func walkField(f protoreflect.FieldDescriptor, v protoreflect.Value, path string, list listVisitor, value valueVisitor) (err error) {
	visit := func(v protoreflect.Value) error {
		if inner, isMessage := v.Interface().(protoreflect.Message); isMessage {
			return walk(inner, path+".", list, value)
		}
		return value(f, path, v)
	}
	switch {
	case f.IsList():
		err = list(f, path, v.List().Len())
		for i := 0; err == nil && i < v.List().Len(); i++ {
			err = visit(v.List().Get(i))
		}
	case f.IsMap():
		err = list(f, path, v.Map().Len())
		for key, element := range v.Map().Range {
			if err == nil {
				err = visit(key.Value())
			}
			if err != nil {
				break
			}
			err = visit(element)
		}
	default:
		err = visit(v)
	}
	return err
}
