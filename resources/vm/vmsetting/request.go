package vmsetting

import (
	"math"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
)

// A request has a setting as a field of its own, or of the message in its field "hardware".
const hardwareField = "hardware"

// For returns the settings with a flag that a request has fields for.
func For(request proto.Message) (settings []Setting) {
	own := request.ProtoReflect().Descriptor()
	hardware := own.Fields().ByName(hardwareField)
	for _, s := range Table {
		if s.fieldIn(own) != nil || hardware != nil && s.fieldIn(hardware.Message()) != nil {
			settings = append(settings, s)
		}
	}
	return settings
}

// fieldIn returns the setting's field in a message, or nil.
func (s Setting) fieldIn(message protoreflect.MessageDescriptor) protoreflect.FieldDescriptor {
	if s.Flag == "" {
		return nil
	}
	name := s.Key
	if s.Kind == Duration {
		name += "_ms"
	}
	return message.Fields().ByName(protoreflect.Name(name))
}

// Write puts a value into a request. If both the request and its hardware have the field, it sets both, because nodes of an earlier
// version read only the former.
func (s Setting) Write(request proto.Message, value any) {
	m := request.ProtoReflect()
	if field := s.fieldIn(m.Descriptor()); field != nil {
		writeField(m, field, value)
	}
	if hardware := m.Descriptor().Fields().ByName(hardwareField); hardware != nil && s.fieldIn(hardware.Message()) != nil {
		s.Write(m.Mutable(hardware).Message().Interface(), value)
	}
}

func writeField(m protoreflect.Message, field protoreflect.FieldDescriptor, value any) {
	switch v := value.(type) {
	case []string:
		m.Clear(field)
		if !field.IsList() { // a message around the list tells an empty list from none
			m = m.Mutable(field).Message()
			field = m.Descriptor().Fields().Get(0)
		}
		for _, item := range v {
			m.Mutable(field).List().Append(protoreflect.ValueOfString(item))
		}
	case time.Duration:
		m.Set(field, protoreflect.ValueOfInt64(v.Milliseconds()))
	case int64:
		if field.Kind() == protoreflect.Int32Kind { // a number that does not fit must stay too large
			m.Set(field, protoreflect.ValueOfInt32(int32(min(max(v, math.MinInt32), math.MaxInt32))))
			return
		}
		m.Set(field, protoreflect.ValueOfInt64(v))
	default:
		m.Set(field, protoreflect.ValueOf(v))
	}
}

// Read returns the settings that a request names. The request may be nil.
func Read(request proto.Message) Values {
	m := request.ProtoReflect()
	values := Values{}
	if hardware := m.Descriptor().Fields().ByName(hardwareField); hardware != nil {
		values = Read(m.Get(hardware).Message().Interface())
	}
	for _, s := range Table {
		_, inHardware := values[s.Key]
		if field := s.fieldIn(m.Descriptor()); field != nil && m.Has(field) && !inHardware {
			values[s.Key] = s.readField(field, m.Get(field))
		}
	}
	return values
}

func (s Setting) readField(field protoreflect.FieldDescriptor, value protoreflect.Value) any {
	switch s.Kind {
	case Count, Memory:
		return value.Int()
	case Duration:
		const longest = math.MaxInt64 / int64(time.Millisecond) // an overflow could wrap into the setting's limits
		return time.Duration(min(max(value.Int(), -longest), longest)) * time.Millisecond
	case Tags:
		if !field.IsList() {
			value = value.Message().Get(field.Message().Fields().Get(0))
		}
		var tags []string
		for i := range value.List().Len() {
			tags = append(tags, value.List().Get(i).String())
		}
		return tags
	default:
		return value.Interface()
	}
}
