// Package access authorizes the RPCs of clusterd and noded. The rules are in their .proto files, as the
// `allow` option of each RPC.
//
// The API servers call it. It decides by the caller alone; checks that depend on the content of a request are
// left to the handler.
//
// Caveats: an RPC without the option is denied to everyone, and fails the tests.
package access

import (
	"strings"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"

	"quorate/cluster/access/accesspb"
)

// callersOf returns the allowed callers of a procedure, such as /quorate.api.v1.ClusterService/Status. known
// is false if there is no such procedure.
func callersOf(procedure string) (allowed *accesspb.Callers, known bool) {
	method := methodOf(procedure)
	if method == nil {
		return nil, false
	}
	return proto.GetExtension(method.Options(), accesspb.E_Allow).(*accesspb.Callers), true
}

// methodOf returns the description of a procedure, or nil.
func methodOf(procedure string) protoreflect.MethodDescriptor {
	name := strings.Replace(strings.TrimPrefix(procedure, "/"), "/", ".", 1)
	d, _ := protoregistry.GlobalFiles.FindDescriptorByName(protoreflect.FullName(name))
	method, _ := d.(protoreflect.MethodDescriptor)
	return method
}
