package servers

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"go.uber.org/zap"

	"quorate/cluster/api/apipb"
	pb "quorate/cluster/clusterpb"
	"quorate/host/disk/kernel"
	"quorate/host/disk/san"
	"quorate/node/agent"
	"quorate/node/link/peer"
)

type withoutPeers struct{ agent.Cluster }

func (withoutPeers) RemoteTo(uint64) (*peer.Node, func(), error) {
	return nil, nil, errors.New("no route to host")
}

// TestMissingWitnessIsExplained has a node whose only LUN is mounted.
func TestMissingWitnessIsExplained(t *testing.T) {
	root, sys := t.TempDir(), "sys/class/block/nvme0n1/"
	var err error
	for name, text := range map[string]string{
		"proc/self/mountinfo": "30 1 259:1 / /srv rw - xfs /dev/nvme0n1 rw\n", "dev/nvme0n1": "", "dev/disk/by-id/other": "",
		sys + "nsid": "1", sys + "dev": "259:1", sys + "wwid": "uuid.1", sys + "device/transport": "tcp",
	} {
		name = filepath.Join(root, name)
		err = errors.Join(err, os.MkdirAll(filepath.Dir(name), 0o700), os.WriteFile(name, []byte(text), 0o600))
	}
	s, openErr := san.Open(san.Options{StateDir: t.TempDir(), Kernel: kernel.Tree(root), Log: zap.NewNop()})
	if err := errors.Join(err, openErr, os.Symlink("../../nvme0n1", root+"/dev/disk/by-id/nvme-uuid.1")); err != nil {
		t.Fatal(err)
	}
	m := newTestMember(1, func(s *pb.State) { s.Nodes = map[uint64]*pb.Node{1: {Id: 1, Name: "s1"}, 2: {Id: 2, Name: "s2"}} })
	m.Server, m.Replicator = &agent.Server{SAN: s}, withoutPeers{}
	m.Agent.Server, m.Agent.Cluster = m.Server, withoutPeers{}
	warnings := ""
	explainMissingWitness(t.Context(), m, func(p *apipb.Progress) error { warnings += p.Warning + "\n"; return nil })
	for _, want := range []string{"s1 does not offer /dev/disk/by-id/nvme-uuid.1", "mounted at /srv", "quorum set"} {
		if !strings.Contains(warnings, want) {
			t.Errorf("the warnings are %q, want %q in them", warnings, want)
		}
	}
}
