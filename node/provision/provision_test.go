package provision

import (
	"context"
	"testing"

	pb "quorate/cluster/clusterpb"
	"quorate/internal/catalog"
)

// lateNamesake is a node and a source. A VM with the wanted name appears on the volume during the build.
type lateNamesake struct {
	Node
	entries []Entry
}

func (*lateNamesake) View(read func(*pb.State))                         { read(&pb.State{}) }
func (*lateNamesake) Folder(_, name string) string                      { return name }
func (*lateNamesake) Commit(context.Context) error                      { return nil }
func (*lateNamesake) Plan(context.Context, Target) (Plan, error)        { return Plan{}, nil }
func (n *lateNamesake) Entries(context.Context, string, string) []Entry { return n.entries }

func (*lateNamesake) Claim(ctx context.Context, _ *pb.TaskBegin, do func(context.Context) error) error {
	return do(ctx)
}

func (*lateNamesake) GuardSpace(ctx context.Context, _ string) (context.Context, func() error) {
	return ctx, func() error { return nil }
}

func (n *lateNamesake) Build(_ context.Context, to Target, commit func() error) error {
	n.entries = []Entry{{Volume: to.Volume, Name: to.Name, IsVM: true}}
	return commit()
}

func TestVMThatAppearsDuringTheBuildIsNotReplaced(t *testing.T) {
	n := &lateNamesake{}
	_, err := Run(t.Context(), n, Request{Name: "web", Volume: "Volume1", Replace: true}, n)
	if !catalog.VMNameTaken.Is(Message(err)) {
		t.Errorf("Run = %v, want a refusal of the name", err)
	}
}
