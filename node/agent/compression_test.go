package agent

import (
	"context"
	"path/filepath"
	"strings"
	"testing"

	"connectrpc.com/connect"
	"google.golang.org/protobuf/proto"

	"quorate/cluster/api/apipb"
	"quorate/cluster/api/apipb/apipbconnect"
	pb "quorate/cluster/clusterpb"
	"quorate/node/link/peer"
	"quorate/test/kit/skip"
)

// factsTarget is a target node that only reports whether its QEMU has zstd.
type factsTarget struct {
	apipbconnect.NodeServiceClient
	noZstd bool
}

func (f factsTarget) MigrationFacts(context.Context, *connect.Request[apipb.MigrationFactsRequest],
) (*connect.Response[apipb.MigrationFactsResponse], error) {
	return connect.NewResponse(&apipb.MigrationFactsResponse{Name: "s2", NoZstd: f.noZstd}), nil
}

type clusterWithTarget struct {
	Cluster
	target factsTarget
}

func (c clusterWithTarget) RemoteTo(uint64) (*peer.Node, func(), error) {
	return &peer.Node{NodeServiceClient: c.target}, func() {}, nil
}

func TestMigrationIsCompressedOnlyIfBothQEMUsHaveZstd(t *testing.T) {
	skip.IfShort(t)
	host, settings, root := smallMachine(t)
	mc, err := host.Start(t.Context(), settings, filepath.Join(root, "web"))
	if err != nil {
		t.Fatal(err)
	}
	defer mc.Kill(context.Background())
	for _, c := range []struct {
		noZstd        bool
		setting, want string
	}{
		{false, "on", "one stream, compressed"},
		{true, "on", "compression is on, but QEMU on s2 was built without zstd"},
		{true, "auto", "not compressed because QEMU on s2 was built without zstd"},
	} {
		a := &Agent{Cluster: clusterWithTarget{target: factsTarget{noZstd: c.noZstd}}}
		options := &pb.MigrationOptions{Compression: &c.setting, Streams: proto.Uint32(1)}
		carriage, _, why, err := a.CarriageTo(t.Context(), mc, 2, settings.MemoryMiB, false, options, nil)
		got := carriage.String() + why
		if err != nil {
			got = err.Error()
		}
		if !strings.Contains(got, c.want) || carriage.Compress == c.noZstd {
			t.Errorf("%s, target without zstd %v: %s, want %q", c.setting, c.noZstd, got, c.want)
		}
	}
}
