package kit

import (
	"encoding/json"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protodesc"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"
	"google.golang.org/protobuf/types/descriptorpb"

	"quorate/cluster/api/apipb"
)

// TestMessagesAsJSON checks that the keys are those of the message option, or else all fields, and that
// numbers are encoded as numbers.
func TestMessagesAsJSON(t *testing.T) {
	for want, m := range map[string]JSONMessage{
		`{}`: MessageJSON(&apipb.StatusRequest{}),
		`{"name":"a <b>","add":false,"bridge":"","nodes":{"s1":"br0"},"vlan":0,"trunk":""}`: MessageJSON(
			&apipb.VirtualNetworkSetRequest{Name: "a <b>", Nodes: map[string]string{"s1": "br0"}}),
		`{"network":{"name":"","bridge":"","nodes":[],"machines":[],"vlan":0,"trunk":""}}`: MessageJSON(
			&apipb.VirtualNetworkSetResponse{}),
		`{"id":7,"at_ms":1795516681000,"level":"","kind":"","subject":"","text":"","by":""}`: MessageJSON(
			&apipb.Event{Id: 7, AtMs: 1795516681000}),
		`{"name":"d","id":"","size":9,"role":"","state":""}`: MessageJSON(
			&apipb.DiskInfo{Name: "d", Size: 9, Url: "iscsi://x"}),
		`{"name":"","id":"","size":0,"role":"group","state":"","group":"shop"}`: MessageJSON(
			&apipb.DiskInfo{Role: "group", Group: "shop"}),
		`{"disk":"a.raw","format":"raw","size":0,"bus":""}`: MessageJSON(
			&apipb.VmDiskInfo{Path: "a.raw", Format: "raw"}),
		`{"user":"anna","role":"reader","certificate":"","since_ms":0,"until_ms":0,"revoked_ms":0}`: DetailJSON(
			&apipb.AdministratorInfo{User: "anna", Role: "reader"}),
		`{"mode":"","have":0,"needed":0,"total":0,"state":"","witness":` + noWitness + `,` + noVotes + `}`: DetailJSON((*apipb.QuorumInfo)(nil)),
	} {
		got, err := json.Marshal(m)
		if err != nil {
			t.Fatal(err)
		}
		if got := strings.NewReplacer(`\u003c`, "<", `\u003e`, ">").Replace(string(got)); got != want {
			t.Errorf("%s, want %s", got, want)
		}
	}
}

const (
	noWitness = `{"disk":"","state":"","host":"","share":""}`
	noVotes   = `"why":"","survives":0,"leader":"","not_survived":[],"votes":[]`
)

// TestOptionsOfTheAPI checks that the JSON options name existing fields and have no duplicate keys.
func TestOptionsOfTheAPI(t *testing.T) {
	messages := apipb.File_cluster_api_apipb_api_proto.Messages()
	for i := range messages.Len() {
		d := messages.Get(i)
		for _, option := range []protoreflect.ExtensionType{apipb.E_Json, apipb.E_JsonDetail, apipb.E_JsonMachine} {
			keys, err := keysOf(d, option)
			if err != nil {
				t.Error(err)
			}
			seen := map[string]bool{}
			for _, k := range keys {
				if seen[k.name] {
					t.Errorf("the option %s of %s has the key %s twice", option.TypeDescriptor().Name(), d.Name(), k.name)
				}
				seen[k.name] = true
			}
		}
	}
	for name := range computed {
		if _, err := protoregistry.GlobalFiles.FindDescriptorByName(name); err != nil {
			t.Error(err)
		}
	}
}

func TestAnOptionThatNamesNoFieldIsRefused(t *testing.T) {
	for option, right := range map[string]bool{
		"name": true, "key=inner.name": true, "nam": false, "key=": false, "name.x": false, "key=inner.x": false,
		"key=all.name": false, "*": false,
	} {
		set := &descriptorpb.MessageOptions{}
		proto.SetExtension(set, apipb.E_Json, option)
		field := func(
			name string, number int32, kind descriptorpb.FieldDescriptorProto_Type, label descriptorpb.FieldDescriptorProto_Label,
		) *descriptorpb.FieldDescriptorProto {
			f := &descriptorpb.FieldDescriptorProto{Name: &name, Number: &number, Type: &kind, Label: &label}
			if kind == descriptorpb.FieldDescriptorProto_TYPE_MESSAGE {
				f.TypeName = new(".Answer")
			}
			return f
		}
		const one, many = descriptorpb.FieldDescriptorProto_LABEL_OPTIONAL, descriptorpb.FieldDescriptorProto_LABEL_REPEATED
		file, err := protodesc.NewFile(&descriptorpb.FileDescriptorProto{
			Name: new("answer.proto"), Syntax: new("proto3"), MessageType: []*descriptorpb.DescriptorProto{{
				Name: new("Answer"), Options: set, Field: []*descriptorpb.FieldDescriptorProto{
					field("name", 1, descriptorpb.FieldDescriptorProto_TYPE_STRING, one),
					field("inner", 2, descriptorpb.FieldDescriptorProto_TYPE_MESSAGE, one),
					field("all", 3, descriptorpb.FieldDescriptorProto_TYPE_MESSAGE, many),
				},
			}},
		}, nil)
		if err != nil {
			t.Fatal(err)
		}
		if _, err := keysOf(file.Messages().Get(0), apipb.E_Json); (err == nil) != right {
			t.Errorf("keysOf with option %q = %v, want success: %v", option, err, right)
		}
	}
}
