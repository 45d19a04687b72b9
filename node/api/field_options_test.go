package api

import (
	"regexp"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protodesc"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"
	"google.golang.org/protobuf/types/descriptorpb"

	"quorate/cluster/api/apipb"
	pb "quorate/cluster/clusterpb"
	"quorate/internal/fieldpb"
	"quorate/internal/message/messagepb"
	"quorate/internal/secret"
	"quorate/node/api/limit"
	"quorate/resources"
)

// fieldsBelow returns the fields of these messages, and of all messages in them.
func fieldsBelow(messages []protoreflect.MessageDescriptor) (fields []protoreflect.FieldDescriptor) {
	seen := map[protoreflect.FullName]bool{}
	for ; len(messages) > 0; messages = messages[1:] {
		m := messages[0]
		if seen[m.FullName()] {
			continue
		}
		seen[m.FullName()] = true
		for i := range m.Fields().Len() {
			f := m.Fields().Get(i)
			if messagepb.IsCoded(f) { // its text has the options
				continue
			}
			if !m.IsMapEntry() {
				fields = append(fields, f)
			}
			if f.Message() != nil {
				messages = append(messages, f.Message())
			}
		}
	}
	return fields
}

func callMessages(file protoreflect.FileDescriptor) (requests, responses []protoreflect.MessageDescriptor) {
	for i := range file.Services().Len() {
		calls := file.Services().Get(i).Methods()
		for j := range calls.Len() {
			requests = append(requests, calls.Get(j).Input())
			responses = append(responses, calls.Get(j).Output())
		}
	}
	return requests, responses
}

func holdsText(f protoreflect.FieldDescriptor) bool {
	if f.IsMap() {
		return holdsText(f.MapKey()) || holdsText(f.MapValue())
	}
	return f.Kind() == protoreflect.StringKind || f.Kind() == protoreflect.BytesKind
}

func withoutLimit(api protoreflect.FileDescriptor) (names []string) {
	requests, _ := callMessages(api)
	for _, f := range fieldsBelow(requests) {
		if holdsText(f) && limit.Bytes(f) == 0 || f.Cardinality() == protoreflect.Repeated && limit.Items(f) == 0 {
			names = append(names, string(f.FullName()))
		}
	}
	return names
}

// suspiciousName matches the names of fields that probably hold a secret, beside those that secret.Named knows.
var suspiciousName = regexp.MustCompile(`(^|_)(keys|codes?|seed|pin|otp|cookie|options|parameters|settings|env)$|private`)

func withoutSecrecy(file protoreflect.FileDescriptor) (names []string) {
	var messages []protoreflect.MessageDescriptor
	for i := range file.Messages().Len() {
		messages = append(messages, file.Messages().Get(i))
	}
	for _, f := range fieldsBelow(messages) {
		suspicious := secret.Named(string(f.Name())) || suspiciousName.MatchString(string(f.Name()))
		if suspicious && holdsText(f) && secret.MarkOf(f) == fieldpb.Secrecy_SECRECY_UNSPECIFIED {
			names = append(names, string(f.FullName()))
		}
	}
	return names
}

func TestEveryFieldOfARequestHasALimit(t *testing.T) {
	for _, name := range withoutLimit(apipb.File_cluster_api_apipb_api_proto) {
		t.Errorf("%s needs the option max_bytes or max_items, far above what anyone uses", name)
	}
}

func TestEverySecretFieldIsMarked(t *testing.T) {
	for _, file := range []protoreflect.FileDescriptor{apipb.File_cluster_api_apipb_api_proto, pb.File_cluster_clusterpb_cluster_proto} {
		for _, name := range withoutSecrecy(file) {
			t.Errorf("%s needs the option secrecy; use NO if it is not secret", name)
		}
	}
	for _, typ := range resources.Types {
		for _, setting := range typ.Settings {
			if setting.Secret != secret.Named(setting.Name) {
				t.Errorf("the setting %s of %s has Secret = %v, but its name says otherwise", setting.Name, typ.Name, setting.Secret)
			}
		}
	}
}

func TestNoResponseHasASecretField(t *testing.T) {
	_, responses := callMessages(apipb.File_cluster_api_apipb_api_proto)
	for _, f := range fieldsBelow(responses) {
		if secret.MarkOf(f) == fieldpb.Secrecy_VALUE {
			t.Errorf("%s is secret, and part of a response", f.FullName())
		}
	}
}

// withPlantedField returns a copy of a file in which a message has another string without options.
func withPlantedField(t *testing.T, file protoreflect.FileDescriptor, message, field string) protoreflect.FileDescriptor {
	changed := protodesc.ToFileDescriptorProto(file)
	for _, m := range changed.MessageType {
		if m.GetName() == message {
			m.Field = append(m.Field, &descriptorpb.FieldDescriptorProto{
				Name: &field, Number: proto.Int32(9999), Type: descriptorpb.FieldDescriptorProto_TYPE_STRING.Enum(),
			})
		}
	}
	planted, err := protodesc.NewFile(changed, protoregistry.GlobalFiles)
	if err != nil {
		t.Fatal(err)
	}
	return planted
}

func TestPlantedFieldsAreFound(t *testing.T) {
	api := withPlantedField(t, apipb.File_cluster_api_apipb_api_proto, "VmHardware", "colour")
	if got := strings.Join(withoutLimit(api), " "); got != "quorate.api.v1.VmHardware.colour" {
		t.Errorf("fields without a limit = %q, want the planted one", got)
	}
	database := withPlantedField(t, pb.File_cluster_clusterpb_cluster_proto, "Mail", "oauth_token")
	if got := strings.Join(withoutSecrecy(database), " "); got != "quorate.cluster.v1.Mail.oauth_token" {
		t.Errorf("secret fields without a mark = %q, want the planted one", got)
	}
}
