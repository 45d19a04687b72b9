package survey

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"time"

	"quorate/cluster/api/apipb"
	pb "quorate/cluster/clusterpb"
	"quorate/node/options"
	"quorate/resources/vm/account"
	"quorate/resources/vm/hostfile"
	"quorate/resources/vm/swtpm"
)

// tpmTimeout is how long swtpm may take to start and store its state. It is less than validation waits for a survey.
const tpmTimeout = 8 * time.Second

// TPMProbeDir returns the directory for ProbeTPM: the first volume that a node has mounted, or else its state directory.
func TPMProbeDir(s *pb.State, node uint64, opt options.Node) string {
	for _, name := range slices.Sorted(maps.Keys(s.Volumes)) {
		if state := s.Volumes[name].Status[node].GetState(); state == "direct" || state == "redirected" {
			return filepath.Join(opt.StorageDir, name)
		}
	}
	return opt.StateDir
}

// ProbeTPM starts swtpm, if it is among the installed programs, with its state in a temporary directory in dir. It records a failure
// as that program's fault.
func ProbeTPM(ctx context.Context, programs []*apipb.Program, dir string) {
	ctx, cancel := context.WithTimeout(ctx, tpmTimeout)
	defer cancel()
	for _, p := range programs {
		if p.Name != swtpm.Program || !p.Installed {
			continue
		}
		_, err := hostfile.Patiently(ctx, func() (any, error) { return nil, swtpm.Probe(ctx, dir, account.Probe) }, func(any) {})
		if err != nil && errors.Is(ctx.Err(), context.DeadlineExceeded) {
			p.Fault = fmt.Sprintf("it did not store its state in %s within %v: check the volume with `clusterctl csv list`", dir, tpmTimeout)
		} else if err != nil {
			p.Fault = fmt.Sprintf("with its state in %s: %v. Look for a denial in `journalctl -k`. If it is AppArmor's, "+
				"run `/usr/share/quorate/apparmor/configure add`", dir, err)
		}
	}
}
