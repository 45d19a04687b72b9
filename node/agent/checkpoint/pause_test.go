package checkpoint_test

import (
	"context"
	"testing"
	"time"

	pb "quorate/cluster/clusterpb"
	"quorate/node/agent/checkpoint"
	"quorate/resources/vm"
)

// timed measures how long QEMU takes to switch to a new layer. Writes block for only part of that time.
type timed struct {
	checkpoint.Folders
	took *time.Duration
}

type timedProcess struct {
	checkpoint.Process
	took *time.Duration
}

func (f timed) Process(group string) checkpoint.Process {
	return timedProcess{f.Folders.Process(group), f.took}
}

func (p timedProcess) Follow(ctx context.Context, cp *pb.Checkpoints) error {
	began := time.Now()
	defer func() { *p.took += time.Since(began) }()
	return p.Process.Follow(ctx, cp)
}

func TestOnlyTheMergeOfTheTopPausesTheMachine(t *testing.T) {
	r := newRig(t, vm.Hardware{})
	r.start()
	q, err := r.m.Monitor(t.Context())
	must(t, err)
	stops := q.Subscribe("STOP")
	defer stops.Cancel()
	var took time.Duration
	r.worker.Folders = timed{r.worker.Folders, &took}
	var ids []uint64
	for n := range 5 {
		r.write(n, 1)
		took = 0
		ids = append(ids, r.create(false))
		t.Logf("QEMU went to layer %d of two disks in %v", n+1, took.Round(time.Millisecond))
	}
	r.askDelete(ids[:4]...)
	r.settle()
	if n := len(stops.C()); n != 0 {
		t.Errorf("merging lower layers paused the VM %d times, want 0", n)
	}
	r.askDelete(ids[4])
	r.settle()
	if n := len(stops.C()); n != 1 {
		t.Errorf("the machine was paused %d times for the top layer, want once", n)
	}
	r.check()
}
