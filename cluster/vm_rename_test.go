package cluster

import (
	"strings"
	"testing"

	"google.golang.org/protobuf/encoding/prototext"
	"google.golang.org/protobuf/proto"

	pb "quorate/cluster/clusterpb"
)

func rename(name, next string) *pb.Command {
	return &pb.Command{Kind: &pb.Command_GroupRename{GroupRename: &pb.GroupRename{Name: name, NewName: next}}}
}

// TestRenamedMachineIsKnownEverywhere checks that rules, start dependencies and drains use only the new name
// of a renamed VM.
func TestRenamedMachineIsKnownEverywhere(t *testing.T) {
	d := newDB(t)
	for _, name := range []string{"app", "web"} {
		d.must(&pb.Command{
			Kind: &pb.Command_GroupAdd{GroupAdd: &pb.GroupAdd{Group: &pb.Group{Name: name, Type: TypeVM, Volume: "Volume1", Owner: 1}}},
		})
	}
	d.must(&pb.Command{
		Kind: &pb.Command_AffinitySet{
			AffinitySet: &pb.AffinitySet{
				Affinity: &pb.Affinity{Name: "apart", Kind: pb.AffinityKind_AFFINITY_KIND_APART, Groups: []string{"app", "sql"}},
			},
		},
	})
	d.must(&pb.Command{
		Kind: &pb.Command_GroupPolicySet{
			GroupPolicySet: &pb.GroupPolicySet{Name: "app", Policy: &pb.GroupPolicy{After: []string{"sql"}}, Fields: []string{"after"}},
		},
	})
	s := d.State()
	s.Nodes[1].Returning = &pb.Returning{Groups: []string{"sql"}, Setbacks: map[string]*pb.Setback{"sql": {}}}
	d.must(desire("sql", pb.Desire_DESIRE_STOPPED))
	d.must(status(s.Groups["sql"].Owner, s.Groups["sql"].Epoch, pb.GroupState_GROUP_STATE_OFFLINE))
	for next, want := range map[string]string{"web": "already exists", "WEB": "already exists", "a/b": "a/b"} {
		d.refused(rename("sql", next), want)
	}
	d.must(desire("sql", pb.Desire_DESIRE_STARTED))
	d.refused(rename("sql", "vWS08-SQL01"), "vm stop sql")
	d.must(desire("sql", pb.Desire_DESIRE_STOPPED))
	d.must(status(s.Groups["sql"].Owner, s.Groups["sql"].Epoch, pb.GroupState_GROUP_STATE_OFFLINE))
	d.must(rename("sql", "vWS08-SQL01"))
	if g := s.Groups["vWS08-SQL01"]; g == nil || g.Name != "vWS08-SQL01" || g.Folder != g.Name {
		t.Errorf("renamed group = %v, want the new name and directory", g)
	}
	if err := d.Holdings().Check(s); err != nil {
		t.Error(err)
	}
	now := proto.CloneOf(s)
	now.Events = nil
	now.Failovers = nil
	now.Recent = nil
	now.EndedTasks = nil
	if text := prototext.Format(now); strings.Contains(text, `"sql"`) {
		t.Errorf("the database still contains the old name sql after the rename:\n%s", text)
	}
	d.must(rename("vWS08-SQL01", "VWS08-sql01"))
}
