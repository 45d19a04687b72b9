package member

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

const byISCSI, byKernel = "iscsi://192.0.2.1:3260/iqn.2026-11.test:san/1", "/dev/disk/by-id/wwn-1"

// withDisk returns a member whose cluster has a disk with that URL, or none.
func withDisk(url string) *Member {
	return newTestMember(1, func(s *pb.State) {
		if url != "" {
			s.Disks = map[string]*pb.Disk{"naa.1": {Id: "naa.1", Url: url, NodeUrls: map[uint64]string{1: url}}}
		}
	})
}

func TestRouteOfALUNThatIsListedTwice(t *testing.T) {
	listed := []*apipb.Lun{{Id: "naa.1", Url: byISCSI}, {Id: "naa.1", Url: byKernel}}
	for _, c := range []struct{ have, named, want string }{
		{"", "", byKernel},
		{"", "naa.1", byKernel},
		{"", byISCSI, byISCSI},
		{byISCSI, "", byISCSI},
		{byKernel, byISCSI, byISCSI},
	} {
		for _, l := range listed {
			if used := !withDisk(c.have).prefersOtherRoute(l, listed, c.named); used != (l.Url == c.want) {
				t.Errorf("with the disk %q and %q named, %s is used: %v; want only %s", c.have, c.named, l.Url, used, c.want)
			}
		}
	}
}

func TestChosenKernelDeviceIsKept(t *testing.T) {
	d := &pb.Disk{Id: "naa.1", Url: byISCSI, NodeUrls: map[uint64]string{1: byISCSI}}
	if why := withDisk(byKernel).checkUnnamedLUN(d, "", true); why != "" || d.Url != byKernel || d.NodeUrls[1] != byKernel {
		t.Errorf("after the LUN was found through iSCSI, the disk is %v (%q); want it to keep %s", d, why, byKernel)
	}
}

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
	m.explainMissingWitness(t.Context(), func(p *apipb.Progress) error { warnings += p.Warning + "\n"; return nil })
	for _, want := range []string{"s1 does not offer /dev/disk/by-id/nvme-uuid.1", "mounted at /srv", "quorum set"} {
		if !strings.Contains(warnings, want) {
			t.Errorf("the warnings are %q, want %q in them", warnings, want)
		}
	}
}
