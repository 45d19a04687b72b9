package cluster

import (
	"strings"
	"testing"

	pb "quorate/cluster/clusterpb"
)

func TestTagsAreOneLine(t *testing.T) {
	long := strings.Repeat("x", maxTagBytes+1)
	for _, tag := range []string{"a\nb", "a\r", "\x1b[2J", "a\tb", "a\x00", "a\u0085b", "a\u2028b", "a\u202eb", "\xff", long} {
		if err := CheckTags("shop", tag); err == nil || strings.ContainsAny(err.Error(), "\n\r\x1b") {
			t.Errorf("CheckTags(%q) = %q, want an error of one printable line", tag, err)
		}
	}
	if err := CheckTags("shop", "Отдел продаж", "env:prod", "a,b", "می\u200cخواهم"); err != nil {
		t.Errorf("CheckTags of ordinary tags = %v, want nil", err)
	}
}

func tagsOf(before []string, tags ...string) *pb.Command {
	return &pb.Command{Kind: &pb.Command_GroupTags{GroupTags: &pb.GroupTags{Name: "sql", Tags: tags, Before: before}}}
}

func TestScheduleFollowsTags(t *testing.T) {
	d := withTarget(t)
	b, g := &pb.BackupSchedule{Tags: []string{"Shop"}}, d.s.Groups["sql"]
	if Covers(b, g) {
		t.Error("a schedule by tag covers a VM without tags")
	}
	d.must(tagsOf(nil, "db", "shop"))
	d.refused(tagsOf(nil, "stale"), "have changed")
	if !Covers(b, g) {
		t.Errorf("the schedule for %v does not cover a VM with the tags %v", b.Tags, g.Tags)
	}
	b.Except = []string{"sql"}
	if Covers(b, g) {
		t.Error("a schedule by tag covers a VM that it excepts")
	}
}

func TestNameOfANetworkIsOneLine(t *testing.T) {
	d := withTarget(t)
	d.s.Networks = map[string]*pb.Network{"10.0.0.0/24": {Subnet: "10.0.0.0/24", Name: "LAN"}}
	d.refused(&pb.Command{Kind: &pb.Command_NetworkSet{NetworkSet: &pb.NetworkSet{Network: "LAN", Name: "a\nb"}}}, "U+000A")
}
