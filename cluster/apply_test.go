package cluster

import (
	"strings"
	"testing"

	"google.golang.org/protobuf/reflect/protoreflect"

	pb "quorate/cluster/clusterpb"
)

// TestEveryKindOfCommandIsApplied checks that exactly one applier handles each kind of command, even if the
// command is empty.
func TestEveryKindOfCommandIsApplied(t *testing.T) {
	kinds := (&pb.Command{}).ProtoReflect().Descriptor().Oneofs().ByName("kind").Fields()
	for i := range kinds.Len() {
		f, taken := kinds.Get(i), 0
		for _, apply := range appliers {
			c := &pb.Command{Id: 99}
			c.ProtoReflect().Set(f, protoreflect.ValueOfMessage(c.ProtoReflect().NewField(f).Message()))
			if apply(newDB(t).Database, c) != nil {
				taken++
			}
		}
		if taken != 1 {
			t.Errorf("%d appliers handle the command %s, want exactly 1: name the command in one of their functions", taken, f.Name())
		}
	}
	if res := newDB(t).apply(&pb.Command{Id: 99}); !strings.Contains(res.Message, "no kind") {
		t.Errorf("result of a command without a kind = %v, want a refusal that contains \"no kind\"", res)
	}
}
