package secret

import (
	"regexp"
	"strings"
	"sync"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	"quorate/internal/fieldpb"
)

// These patterns classify the names of parameters. They cover the packages fence-agents and resource-agents of Debian 12,
// with names such as passwd, snmp_priv_passwd, community, hexadecimal_kg, apikey and test_pass.
var (
	secretName = regexp.MustCompile(`passw|passphrase|secret|token|credential|community|hexadecimal_kg|(pass|pwd|key)$`)
	// A program or a file that provides a secret is not secret itself.
	locationName = regexp.MustCompile(`(_script|file|_path|_dir)$`)
)

// Named reports whether a parameter with this name holds a secret.
func Named(parameter string) bool {
	parameter = strings.ToLower(parameter)
	return secretName.MatchString(parameter) && !locationName.MatchString(parameter)
}

// AmongParameters returns the secret values of a program's parameters.
func AmongParameters(parameters map[string]string) (values []string) {
	for name, value := range parameters {
		if Named(name) {
			values = append(values, value)
		}
	}
	return values
}

// MarkOf returns the option `secrecy` of a field.
func MarkOf(f protoreflect.FieldDescriptor) fieldpb.Secrecy {
	return proto.GetExtension(f.Options(), fieldpb.E_Secrecy).(fieldpb.Secrecy)
}

// Values returns the secrets in a message, at any depth.
func Values(m proto.Message) (values []string) {
	eachMarked(m.ProtoReflect(), func(owner protoreflect.Message, f protoreflect.FieldDescriptor) {
		values = append(values, valuesOf(owner, f)...)
	})
	return values
}

func valuesOf(owner protoreflect.Message, f protoreflect.FieldDescriptor) (values []string) {
	add := func(v protoreflect.Value) {
		if f.Kind() == protoreflect.BytesKind {
			values = append(values, string(v.Bytes()))
		} else {
			values = append(values, v.String())
		}
	}
	value := owner.Get(f)
	switch {
	case f.IsMap():
		for _, key := range secretKeys(value.Map()) {
			add(value.Map().Get(key))
		}
	case f.IsList():
		for i := range value.List().Len() {
			add(value.List().Get(i))
		}
	default:
		add(value)
	}
	return values
}

// Omit removes the secrets from a message, at any depth. A secret parameter keeps its name, and gets the placeholder as its value.
// The message must not share maps or inner messages with the database.
func Omit(m proto.Message, placeholder string) {
	eachMarked(m.ProtoReflect(), func(owner protoreflect.Message, f protoreflect.FieldDescriptor) {
		if !f.IsMap() {
			owner.Clear(f)
			return
		}
		parameters := owner.Mutable(f).Map()
		for _, key := range secretKeys(parameters) {
			parameters.Set(key, protoreflect.ValueOfString(placeholder))
		}
	})
}

func secretKeys(parameters protoreflect.Map) (keys []protoreflect.MapKey) {
	for key := range parameters.Range {
		if Named(key.String()) {
			keys = append(keys, key)
		}
	}
	return keys
}

// eachMarked calls visit for each secret field that is set in m or below it.
func eachMarked(m protoreflect.Message, visit func(protoreflect.Message, protoreflect.FieldDescriptor)) {
	for _, f := range leadingToSecrets(m.Descriptor()) {
		switch {
		case !m.Has(f):
		case isSecret(f):
			visit(m, f)
		case f.IsMap():
			for _, inner := range m.Get(f).Map().Range {
				eachMarked(inner.Message(), visit)
			}
		case f.IsList():
			list := m.Get(f).List()
			for i := range list.Len() {
				eachMarked(list.Get(i).Message(), visit)
			}
		default:
			eachMarked(m.Get(f).Message(), visit)
		}
	}
}

func isSecret(f protoreflect.FieldDescriptor) bool {
	mark := MarkOf(f)
	return mark == fieldpb.Secrecy_VALUE || mark == fieldpb.Secrecy_PARAMETERS
}

// fieldsByMessage caches leadingToSecrets, so that a walk through the database skips most of it.
var fieldsByMessage sync.Map

// leadingToSecrets returns the fields of a message that are secret or may contain secrets.
func leadingToSecrets(d protoreflect.MessageDescriptor) []protoreflect.FieldDescriptor {
	if cached, known := fieldsByMessage.Load(d); known {
		return cached.([]protoreflect.FieldDescriptor)
	}
	var fields []protoreflect.FieldDescriptor
	for i := range d.Fields().Len() {
		if f := d.Fields().Get(i); leadsToSecret(f, map[protoreflect.FullName]bool{}) {
			fields = append(fields, f)
		}
	}
	fieldsByMessage.Store(d, fields)
	return fields
}

func leadsToSecret(f protoreflect.FieldDescriptor, seen map[protoreflect.FullName]bool) bool {
	inner := f.Message()
	if isSecret(f) || inner == nil || seen[inner.FullName()] {
		return isSecret(f)
	}
	seen[inner.FullName()] = true
	for i := range inner.Fields().Len() {
		if leadsToSecret(inner.Fields().Get(i), seen) {
			return true
		}
	}
	return false
}
