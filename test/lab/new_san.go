package lab

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"quorate/test/lab/tgt"
)

// newSANAddress is the address of the SAN that replaces the lab's first one.
const newSANAddress = "192.168.0.2"

// StartNewSAN starts a second target, with a LUN for a witness and one for a volume. StopSAN does not affect it.
func (l *Lab) StartNewSAN(ctx context.Context) error {
	b := l.box(sanBox)
	t := tgt.Options{Dir: filepath.Join(b.Dir(), "new"), Portal: newSANAddress + ":3260", IQN: TargetIQN + "-new", LUNs: []tgt.LUN{
		{Number: 1, Name: "NQ", Size: 500 << 20, ID: "20a1", Serial: "NEWQ0001"},
		{Number: 2, Name: "NV", Size: 200 << 30, ID: "20a2", Serial: "NEWV0002"},
	}}
	if err := os.Mkdir(t.Dir, 0o755); err != nil {
		return err
	}
	addAddress := []string{"ip", "address", "add", newSANAddress + "/32", "dev", "eth0"}
	if err := errors.Join(t.Prepare(), run(ctx, b, addAddress, nil)); err != nil {
		return fmt.Errorf("prepare the new SAN: %w", err)
	}
	return l.change(func() error { return runTarget(ctx, b, "new-"+sanDaemon, t) })
}
