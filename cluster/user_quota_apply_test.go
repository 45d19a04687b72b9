package cluster

import (
	"testing"

	"google.golang.org/protobuf/proto"

	pb "quorate/cluster/clusterpb"
	"quorate/internal/catalog"
)

func TestQuotaKeepsTheLimitsThatAChangeLeavesOut(t *testing.T) {
	d := newDB(t)
	for _, quota := range []*pb.Quota{
		{Tag: "web", MemoryMib: proto.Int64(4096), Cpus: proto.Int64(8)},
		{Tag: "sql", Cpus: proto.Int64(2)},
		{Tag: "WEB", Cpus: proto.Int64(0), Disk: proto.Int64(1 << 30)},
	} {
		d.must(&pb.Command{Kind: &pb.Command_QuotaSet{QuotaSet: quota}})
	}
	remove := &pb.Command{Kind: &pb.Command_QuotaRemove{QuotaRemove: &pb.QuotaRemove{Tag: "SQL"}}}
	d.must(remove)
	d.refusedAs(remove, catalog.NoSuchQuota.With("SQL"))
	want := &pb.Quota{Tag: "web", MemoryMib: proto.Int64(4096), Cpus: proto.Int64(0), Disk: proto.Int64(1 << 30)}
	if got := d.State().Quotas; len(got) != 1 || !proto.Equal(got[0], want) {
		t.Errorf("quotas = %v, want only %v", got, want)
	}
}
