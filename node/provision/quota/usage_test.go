package quota

import (
	"math"
	"strings"
	"testing"

	pb "quorate/cluster/clusterpb"
)

func TestCheck(t *testing.T) {
	quotas := []*pb.Quota{
		{Tag: "Blue", MemoryMib: new(int64(4096)), Cpus: new(int64(4)), Disk: new(int64(10 << 30))},
		{Tag: "red", MemoryMib: new(int64(1024))},
	}
	vms := []machine{{"a", []string{"blue"}, Size{2048, 2, 4 << 30}}, {"over", []string{"red"}, Size{2048, 1, 0}}}
	type reservation = pb.QuotaReservation
	blue := []string{"BLUE"}
	for name, c := range map[string]struct {
		earlier []*reservation
		own     *reservation
		refusal string
	}{
		"exactly the rest":    {own: &reservation{Machine: "b", Tags: blue, MemoryMib: 2048, Cpus: 2, Disk: 6 << 30}},
		"one MiB more":        {own: &reservation{Machine: "b", Tags: blue, MemoryMib: 2049}, refusal: "memory"},
		"a VM that grows":     {own: &reservation{Machine: "a", Cpus: 5}, refusal: "3 more of the quota for vCPUs"},
		"an added disk":       {own: &reservation{Machine: "a", AddedDisk: 7 << 30}, refusal: "disk space"},
		"a gained tag":        {own: &reservation{Machine: "a", Tags: []string{"red"}}, refusal: `"red"`},
		"a tag without quota": {own: &reservation{Machine: "b", Tags: []string{"green"}, MemoryMib: 1 << 30}},
		"shrinking when over": {own: &reservation{Machine: "over", MemoryMib: 1536}},
		"another part":        {own: &reservation{Machine: "over", Cpus: 8}},
		"the largest number":  {own: &reservation{Machine: "b", Tags: blue, MemoryMib: math.MaxInt64}, refusal: "memory"},
		"a VM being created": {
			earlier: []*reservation{{Machine: "b", Tags: blue, MemoryMib: 2048}},
			own:     &reservation{Machine: "c", Tags: blue, MemoryMib: 1}, refusal: "memory",
		},
		"a VM that exists before its reservation ends": {
			earlier: []*reservation{{Machine: "a", Tags: blue, MemoryMib: 2048}},
			own:     &reservation{Machine: "c", Tags: blue, MemoryMib: 2048},
		},
		"two disks at once": {
			earlier: []*reservation{{Machine: "a", AddedDisk: 4 << 30}},
			own:     &reservation{Machine: "a", AddedDisk: 4 << 30}, refusal: "disk space",
		},
	} {
		err := check(quotas, withReservations(vms, c.earlier), c.own)
		if (err != nil) != (c.refusal != "") || err != nil && !strings.Contains(err.Error(), c.refusal) {
			t.Errorf("%s: check = %v, want a refusal with %q, or none if that is empty", name, err, c.refusal)
		}
	}
}

func TestStrictestPriority(t *testing.T) {
	quotas := []*pb.Quota{
		{Tag: "a", Priority: pb.Priority_PRIORITY_LOW.Enum()}, {Tag: "b", Priority: pb.Priority_PRIORITY_MEDIUM.Enum()}, {Tag: "c"},
	}
	for _, c := range []struct {
		tags     string
		priority pb.Priority
		want     string
	}{
		{"a b c", pb.Priority_PRIORITY_HIGH, "a"},
		{"b c", pb.Priority_PRIORITY_HIGH, "b"},
		{"b c", pb.Priority_PRIORITY_MEDIUM, ""},
		{"a", pb.Priority_PRIORITY_NO_AUTO_START, ""},
		{"c", pb.Priority_PRIORITY_HIGH, ""},
	} {
		if got := strictestPriority(quotas, strings.Fields(c.tags), c.priority).GetTag(); got != c.want {
			t.Errorf("%v with the tags %s is limited by %q, want %q", c.priority, c.tags, got, c.want)
		}
	}
}
