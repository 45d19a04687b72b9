package kit

import (
	"bytes"
	"encoding/json"
	"fmt"
	"strings"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	"quorate/cluster/api/apipb"
	"quorate/internal/message/messagepb"
)

// JSONMessage renders an API message for -o json, with the keys listed in a message option in api.proto, or
// else with all fields. A response has its own Go type only if it combines several messages or has computed
// values.
type JSONMessage struct {
	protoreflect.Message
	option protoreflect.ExtensionType
}

// MessageJSON renders a message with its standard keys.
func MessageJSON[T proto.Message](m T) JSONMessage {
	return JSONMessage{m.ProtoReflect(), apipb.E_Json}
}

// DetailJSON renders a message with the extended keys used when it is the sole subject of the output.
func DetailJSON[T proto.Message](m T) JSONMessage {
	return JSONMessage{m.ProtoReflect(), apipb.E_JsonDetail}
}

// VMJSON renders a group with the keys used by the vm commands.
func VMJSON(g *apipb.GroupInfo) JSONMessage {
	return JSONMessage{g.ProtoReflect(), apipb.E_JsonMachine}
}

// MarshalJSON implements json.Marshaler.
func (m JSONMessage) MarshalJSON() ([]byte, error) {
	keys, err := keysOf(m.Descriptor(), m.option)
	if err != nil {
		return nil, err
	}
	var out MergedJSON
	for _, k := range keys {
		in, last := m.Message, len(k.path)-1
		for _, f := range k.path[:last] {
			in = in.Get(f).Message()
		}
		f := k.path[last]
		if !k.optional || in.Has(f) {
			out = append(out, map[string]any{k.name: valueJSON(f, in.Get(f))})
		}
		if coded := messagepb.CodedField(f); coded != nil && in.Has(coded) {
			out = append(out, map[string]any{"coded_" + k.name: valueJSON(coded, in.Get(coded))})
		}
	}
	return out.MarshalJSON()
}

// jsonKey is a key of the JSON output.
type jsonKey struct {
	name     string
	path     []protoreflect.FieldDescriptor // the last field holds the value; the preceding fields lead to its message
	optional bool                           // the key is omitted if the field is empty
}

// keysOf parses the JSON keys from a message option. api.proto documents the syntax.
func keysOf(d protoreflect.MessageDescriptor, option protoreflect.ExtensionType) ([]jsonKey, error) {
	text := proto.GetExtension(d.Options(), option).(string)
	if option != apipb.E_Json {
		text = strings.Replace(text, "*", proto.GetExtension(d.Options(), apipb.E_Json).(string), 1)
	}
	var keys []jsonKey
	for word := range strings.FieldsSeq(text) {
		word, optional := strings.CutSuffix(word, "?")
		name, path, renamed := strings.Cut(word, "=")
		if !renamed {
			path = name
		}
		k, in := jsonKey{name: name, optional: optional}, d
		for field := range strings.SplitSeq(path, ".") {
			var f protoreflect.FieldDescriptor
			if in != nil {
				f = in.Fields().ByName(protoreflect.Name(field))
			}
			if f == nil {
				return nil, fmt.Errorf("api.proto: the option %s of %s names %q, which is not a field", option.TypeDescriptor().Name(), d.Name(), path)
			}
			k.path = append(k.path, f)
			in = f.Message()
			if f.Cardinality() == protoreflect.Repeated {
				in = nil
			}
		}
		keys = append(keys, k)
	}
	for i := 0; text == "" && i < d.Fields().Len(); i++ {
		if f := d.Fields().Get(i); !messagepb.IsCoded(f) { // it follows its text
			keys = append(keys, jsonKey{name: string(f.Name()), path: []protoreflect.FieldDescriptor{f}})
		}
	}
	return keys, nil
}

// computed holds converters for the fields that -o json shows in a different form than the API.
var computed = map[protoreflect.FullName]func(protoreflect.Value) any{
	"quorate.api.v1.ResourceInfo.stays": func(v protoreflect.Value) any {
		if v.Bool() {
			return "stay"
		}
		return "move"
	},
	"quorate.api.v1.NetworkInfo.addresses": func(v protoreflect.Value) any {
		hosts := map[string]string{} // by node
		for i := range v.List().Len() {
			a := v.List().Get(i).Message().Interface().(*apipb.NetworkAddress)
			hosts[a.Node] = a.Host
		}
		return hosts
	},
}

// valueJSON converts a field value for the JSON encoder. Unset lists and messages become empty, not null.
func valueJSON(f protoreflect.FieldDescriptor, v protoreflect.Value) any {
	if compute := computed[f.FullName()]; compute != nil {
		return compute(v)
	}
	one := func(v protoreflect.Value) any {
		if messagepb.IsCoded(f) {
			return v.Message().Interface() // without the keys that are empty
		}
		if inner, is := v.Interface().(protoreflect.Message); is {
			return JSONMessage{inner, apipb.E_Json}
		}
		return v.Interface()
	}
	switch {
	case f.IsMap():
		out := map[string]any{}
		v.Map().Range(func(key protoreflect.MapKey, v protoreflect.Value) bool {
			out[key.String()] = one(v)
			return true
		})
		return out
	case f.IsList():
		out := []any{}
		for i := range v.List().Len() {
			out = append(out, one(v.List().Get(i)))
		}
		return out
	}
	return one(v)
}

// MergedJSON merges the keys of several JSON objects into one object, in order.
type MergedJSON []any

// MarshalJSON implements json.Marshaler.
func (j MergedJSON) MarshalJSON() ([]byte, error) {
	var b bytes.Buffer
	e := json.NewEncoder(&b)
	e.SetEscapeHTML(false)
	out := []byte("{")
	for _, part := range j {
		b.Reset()
		if err := e.Encode(part); err != nil {
			return nil, err
		}
		text := bytes.TrimSpace(b.Bytes())
		if text = text[1 : len(text)-1]; len(out) > 1 && len(text) > 0 {
			out = append(out, ',')
		}
		out = append(out, text...)
	}
	return append(out, '}'), nil
}
