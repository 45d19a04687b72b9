package record

import (
	"bytes"
	"encoding/json"
	"net"
	"regexp"
	"slices"
	"strings"
	"unicode/utf8"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	"quorate/cluster/api/apipb"
	"quorate/cluster/names"
	"quorate/cluster/names/namespb"
	"quorate/internal/fieldpb"
	"quorate/internal/message"
	"quorate/internal/message/messagepb"
	"quorate/internal/secret"
)

// Limits of the parts of an entry. Lengths are in bytes.
const (
	maxArguments = 4096
	maxText      = 2048
	maxName      = 256
	maxObjects   = 1000
)

// Kinds of objects.
const (
	KindVM    = "vm" // or another group
	KindUser  = "user"
	otherKind = "name"
)

// kindOfField has the kinds of the objects that fields without the option names_a name.
var kindOfField = map[protoreflect.Name]string{
	"name": otherKind, "new_name": KindVM, "user": KindUser, "disk": "disk", "portal": "portal", "tag": "tag", "directory": "directory",
	"subnet": "network", "server": "server", "nodes": "node", "node": "node",
}

// typedIntoVM is a field whose keys may spell a password of the guest.
const typedIntoVM = "quorate.api.v1.VmSendKeysRequest.keys"

// embeddedSecrets finds secrets in fields that are not secret as a whole: the credentials of a URL, the end of an enrolment line, which
// may stand wherever a new node is named, and a private key in a file of certificates.
var embeddedSecrets = regexp.MustCompile(`(://)[^/\s]+(@)|(,[0-9a-fA-F]{64},)[\w-]+|(PRIVATE KEY-----)(?s:.*)`)

func hideEmbedded(text string) string {
	// Each alternative of the expression needs one of these. It has no literal prefix, so it is tried at each byte, which is slow.
	if !strings.ContainsAny(text, "@,") && !strings.Contains(text, "PRIVATE KEY") {
		return text
	}
	return embeddedSecrets.ReplaceAllString(text, "${1}${3}${4}"+secret.Hidden+"${2}")
}

func shorten(text string, most int) string {
	if len(text) <= most {
		return text
	}
	for most > 0 && !utf8.RuneStart(text[most]) {
		most--
	}
	return text[:most] + "…"
}

// HostOf returns the host of an address with a port.
func HostOf(address string) string {
	host, _, err := net.SplitHostPort(address)
	if err != nil {
		return address
	}
	return host
}

func addObject(e *apipb.RecordEntry, kind, name string) {
	name = shorten(hideEmbedded(name), maxName)
	has := func(o *apipb.ObjectInfo) bool { return o.Name == name && o.Kind == kind }
	if name != "" && len(e.Objects) < maxObjects && !slices.ContainsFunc(e.Objects, has) {
		e.Objects = append(e.Objects, &apipb.ObjectInfo{Kind: kind, Name: name})
	}
}

// SetRequest gives an entry the objects and the arguments of a request.
func SetRequest(e *apipb.RecordEntry, request proto.Message) {
	addObjects(e, request.ProtoReflect())
	// Long values are shortened, and not the whole text, so that one argument cannot hide the others.
	for most := 1024; ; most /= 2 {
		var text bytes.Buffer
		encoder := json.NewEncoder(&text)
		encoder.SetEscapeHTML(false)
		if encoder.Encode(argumentsOf(request.ProtoReflect(), most)) != nil {
			return
		}
		if text.Len() <= maxArguments || most <= 16 {
			e.Arguments = strings.TrimSpace(text.String())
			return
		}
	}
}

func kindOf(f protoreflect.FieldDescriptor) string {
	switch kind := names.KindOf(f); kind {
	case namespb.Kind_KIND_UNSPECIFIED:
		return kindOfField[f.Name()]
	case namespb.Kind_GROUP, namespb.Kind_REPLICA:
		return KindVM
	case namespb.Kind_ADMINISTRATOR:
		return KindUser
	default:
		return strings.ReplaceAll(strings.ToLower(kind.String()), "_", "-")
	}
}

func addObjects(e *apipb.RecordEntry, m protoreflect.Message) {
	for fields, i := m.Descriptor().Fields(), 0; i < fields.Len(); i++ {
		f := fields.Get(i)
		if !m.Has(f) || isSecret(f) {
			continue
		}
		kind := kindOf(f)
		add := func(v protoreflect.Value) {
			switch value := v.Interface().(type) {
			case protoreflect.Message:
				addObjects(e, value)
			case string:
				if kind != "" {
					addObject(e, kind, value)
				}
			}
		}
		value := m.Get(f)
		switch {
		case f.IsMap():
			for key := range value.Map().Range {
				add(key.Value())
			}
		case f.IsList():
			for j := range value.List().Len() {
				add(value.List().Get(j))
			}
		default:
			add(value)
		}
	}
}

func isSecret(f protoreflect.FieldDescriptor) bool {
	return secret.MarkOf(f) == fieldpb.Secrecy_VALUE || f.FullName() == typedIntoVM
}

// argumentsOf returns the fields of a message that are set. A text has at most most bytes, and a list an eighth as many items.
func argumentsOf(m protoreflect.Message, most int) map[string]any {
	arguments := map[string]any{}
	for f, value := range m.Range {
		name := string(f.Name())
		switch {
		case isSecret(f):
			arguments[name] = secret.Hidden
		case f.Kind() == protoreflect.BytesKind:
		case f.IsMap():
			arguments[name] = parametersOf(f, value.Map(), most)
		case f.IsList():
			var items []any
			for i := range min(value.List().Len(), most/8) {
				items = append(items, argumentOf(f, value.List().Get(i), most))
			}
			if len(items) < value.List().Len() {
				items = append(items, "…")
			}
			arguments[name] = items
		default:
			arguments[name] = argumentOf(f, value, most)
		}
	}
	return arguments
}

func parametersOf(f protoreflect.FieldDescriptor, all protoreflect.Map, most int) map[string]any {
	parameters := map[string]any{}
	for key, value := range all.Range {
		name := shorten(key.String(), most)
		switch {
		case len(parameters) >= most/8:
			parameters["…"] = "…"
		case secret.MarkOf(f) == fieldpb.Secrecy_PARAMETERS && secret.Named(key.String()):
			parameters[name] = secret.Hidden
		default:
			parameters[name] = argumentOf(f.MapValue(), value, most)
		}
	}
	return parameters
}

func argumentOf(f protoreflect.FieldDescriptor, v protoreflect.Value, most int) any {
	switch f.Kind() {
	case protoreflect.MessageKind:
		return argumentsOf(v.Message(), most)
	case protoreflect.StringKind:
		return shorten(hideEmbedded(v.String()), most)
	case protoreflect.FloatKind, protoreflect.DoubleKind: // JSON has no NaN
		return v.String()
	}
	return v.Interface()
}

// SetText gives an entry the text of an error, without the given secrets.
func SetText(e *apipb.RecordEntry, text message.Text, secrets []string) {
	e.Text = shorten(hideEmbedded(secret.Remover(secrets).Replace(text.String())), maxText)
	if coded := messagepb.Of(text); e.Text == text.String() && proto.Size(coded) <= maxText {
		e.CodedText = coded
	}
}

// repairTexts replaces the bytes of strings that are not UTF-8, such as those of a file name in an error.
func repairTexts(m protoreflect.Message) {
	repair := func(v protoreflect.Value) protoreflect.Value {
		switch value := v.Interface().(type) {
		case string:
			return protoreflect.ValueOfString(strings.ToValidUTF8(value, "\uFFFD"))
		case protoreflect.Message:
			repairTexts(value)
		}
		return v
	}
	for f, value := range m.Range {
		if !f.IsList() {
			m.Set(f, repair(value))
			continue
		}
		for i := range value.List().Len() {
			value.List().Set(i, repair(value.List().Get(i)))
		}
	}
}
