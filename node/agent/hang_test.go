package agent

import (
	"context"
	"path/filepath"
	"testing"
	"time"

	"go.uber.org/zap"
	"golang.org/x/sys/unix"

	"quorate/cluster/trust"
	"quorate/test/kit/skip"
)

// TestHungQEMUIsPolledInBackground checks that the agent waits for a hung QEMU only once, and notices when it
// responds again.
func TestHungQEMUIsPolledInBackground(t *testing.T) {
	skip.IfShort(t)
	host, settings, root := smallMachine(t)
	mc, err := host.StartIncoming(t.Context(), settings, filepath.Join(root, "web"))
	if err != nil {
		t.Fatal(err)
	}
	defer func() {
		if err := mc.Kill(context.Background()); err != nil {
			t.Error(err)
		}
	}()
	a := &Agent{
		ID: &trust.Identity{NodeID: 1}, Log: zap.NewNop(), Ctx: t.Context(), Host: host, machines: map[string]Machine{},
		wake: make(chan struct{}),
	}
	a.World.Machines = machines{a}
	a.Adopt(mc)
	if err := unix.Kill(mc.PID(), unix.SIGSTOP); err != nil {
		t.Fatal(err)
	}
	if lm := a.pollMachine(t.Context(), mc); !lm.Hung {
		t.Fatalf("first poll of a stopped QEMU = %+v, want Hung", lm)
	}
	const looks = 10
	began := time.Now()
	for range looks {
		if lm := a.pollMachine(t.Context(), mc); !lm.Hung {
			t.Fatalf("later poll of a stopped QEMU = %+v, want Hung", lm)
		}
	}
	if took := time.Since(began); took > looks*qmpTimeout/2 {
		t.Errorf("%d more polls took %v, want at most %v: they must not wait for QEMU", looks, took, looks*qmpTimeout/2)
	}
	if err := unix.Kill(mc.PID(), unix.SIGCONT); err != nil {
		t.Fatal(err)
	}
	for {
		poked := a.poked()
		if !a.pollMachine(t.Context(), mc).Hung {
			break
		}
		select {
		case <-poked:
		case <-t.Context().Done():
			t.Fatal("QEMU responds, but is still considered hung")
		}
	}
}
