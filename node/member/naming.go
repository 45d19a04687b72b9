package member

import (
	"cmp"
	"context"
	"os"
	"path/filepath"

	pb "quorate/cluster/clusterpb"
	"quorate/node/agent"
	"quorate/resources"
)

// MachineNamed returns the exact spelling of a VM's name, searching the volumes for VMs that are not in the
// database. Unresponsive volumes are skipped.
func (m *Member) MachineNamed(ctx context.Context, name string) string {
	if m.Agent.Known(name) {
		return name
	}
	var volumes []string
	m.Agent.ViewAfterHandovers(func(s *pb.State) {
		for v, of := range s.Volumes {
			if state := of.Status[m.ID.NodeID].GetState(); state == "direct" || state == "redirected" {
				volumes = append(volumes, v)
			}
		}
	})
	ctx, cancel := context.WithTimeout(ctx, agent.SettingsRead)
	defer cancel()
	found := make(chan string, len(volumes))
	for _, v := range volumes {
		go func() {
			// the handler reports problems with the volume
			same, _ := agent.Awaited(ctx, func() (string, error) { return folderNamed(filepath.Join(m.Server.Opt.StorageDir, v), name) })
			found <- same
		}()
	}
	same := ""
	for range volumes {
		switch one := <-found; one {
		case "":
		case name:
			return name
		default:
			same = one
		}
	}
	return cmp.Or(same, name)
}

// folderNamed returns the subdirectory with this name, or one that differs only in case, or "" if there is
// none.
func folderNamed(in, name string) (same string, err error) {
	entries, err := os.ReadDir(in)
	for _, e := range entries {
		if e.IsDir() && e.Name() == name {
			return name, nil
		}
		if e.IsDir() && resources.SameLabel(e.Name(), name) {
			same = e.Name()
		}
	}
	return same, err
}
