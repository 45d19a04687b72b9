package pairs

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"quorate/test/chaos/rig"
)

// The tests of this file change limits of the whole cluster, so they do not run in parallel with others.

// limit runs a command that sets a limit. It runs the command that removes the limit when the test finishes
// or lift is called.
func limit(t *testing.T, set, unset string) (lift func()) {
	must(t, strings.Fields(set)...)
	lift = func() {
		if err := cluster1.Ctl(context.WithoutCancel(t.Context()), "s1", strings.Fields(unset)...).Err(); err != nil {
			t.Error(err)
		}
	}
	t.Cleanup(lift)
	return lift
}

func limitMigrations(t *testing.T) (lift func()) {
	return limit(t, "migration set --out 1 --streams 1 --node-bandwidth 1KiB", "migration set --out 0 --streams 0 --node-bandwidth 0")
}

// awaitTask waits until a VM has a task of an operation in a state.
func awaitTask(t *testing.T, v *vm, operation, state string) (found task) {
	t.Helper()
	await(t, fmt.Sprintf("the %s of %s is %s", operation, v.name, state), func() bool {
		tasks := openTasks(t, v.name)
		i := slices.IndexFunc(tasks, func(k task) bool { return k.Operation == operation && k.State == state })
		if i >= 0 {
			found = tasks[i]
		}
		return i >= 0
	})
	return found
}

// awaitProgress waits until a task reports its total size, which it does only while it is copying.
func awaitProgress(t *testing.T, id uint64) {
	t.Helper()
	await(t, fmt.Sprint("task ", id, " copies"), func() bool {
		var shown struct{ Total any }
		err := cluster1.Query(t.Context(), "s1", &shown, "task", "show", fmt.Sprint(id))
		return err == nil && shown.Total != nil && fmt.Sprint(shown.Total) != "0"
	})
}

// TestCancelUnderALowLimit cancels the operations that have a bandwidth limit. Each would otherwise take
// minutes.
func TestCancelUnderALowLimit(t *testing.T) {
	requireLab(t)
	for _, c := range []struct {
		operation, command string
		limit              func(t *testing.T) func()
	}{
		{"migration", "live-migrate VM --to s1", limitMigrations},
		{"storage-move", "vm move-storage VM --to Volume2 --bandwidth 1KiB", func(*testing.T) func() { return nil }},
		{"backup", "backup run VM", func(t *testing.T) func() {
			return limit(t, "backup target set "+rig.Target+" --bandwidth 1KiB", "backup target set "+rig.Target+" --bandwidth 0")
		}},
	} {
		t.Run(c.operation, func(t *testing.T) {
			v := newVM(t, fixture{running: true})
			c.limit(t)
			first := begin(t, "s2", strings.Fields(strings.Replace(c.command, "VM", v.name, 1)))
			id := awaitTask(t, v, c.operation, "running").ID
			awaitProgress(t, id)
			began := time.Now()
			must(t, "task", "cancel", fmt.Sprint(id))
			await(t, "the task has ended", func() bool { return len(openTasks(t, v.name)) == 0 })
			t.Logf("the task ended %v after `task cancel` began", time.Since(began).Round(time.Millisecond))
			if res := first.wait(); res.Status == 0 {
				t.Errorf("`%s` has succeeded, want it cancelled", res.Command)
			}
			v.checkData(0)
		})
	}
}

func TestSlowMoves(t *testing.T) {
	requireLab(t)
	for operation, command := range map[string]string{
		"migration": "live-migrate VM --to s1", "storage-move": "vm move-storage VM --to Volume2 --bandwidth 1KiB",
	} {
		t.Run(operation, func(t *testing.T) {
			slow, queued := newVM(t, fixture{running: true}), newVM(t, fixture{running: true})
			lift := limitMigrations(t)
			first := begin(t, "s2", strings.Fields(strings.Replace(command, "VM", slow.name, 1)))
			id := awaitTask(t, slow, operation, "running").ID
			awaitProgress(t, id)
			unlimited := strings.TrimSuffix(command, " --bandwidth 1KiB")
			second := begin(t, "s2", strings.Fields(strings.Replace(unlimited, "VM", queued.name, 1)))
			if why := awaitTask(t, queued, operation, "waiting").Reason; !strings.Contains(why, fmt.Sprintf("(task %d, ", id)) {
				t.Errorf("the queued move waits with %q, want it to name task %d", why, id)
			}
			must(t, "backup", "run", queued.name)
			must(t, "vm", "disk", "add", queued.name, "--size", diskSizes["a"])
			must(t, "vm", "nic", "add", queued.name, "--network", "br0")
			if first.ended() || second.ended() {
				t.Fatalf("a move has ended too early: %+v, %+v", first.result, second.result)
			}
			must(t, "backup", "run", slow.name)
			if operation == "migration" && first.ended() {
				t.Fatalf("the slow migration has ended before the backup: %+v", first.result)
			}
			lift()
			// A storage move's limit cannot be lifted. It may also have completed: QEMU copies a small disk in one burst and then
			// sleeps off the limit, and the backup's snapshot wakes it.
			cancelled := operation == "storage-move" && ctl(t, "task", "cancel", fmt.Sprint(id)).Status == 0
			if err := first.wait().Err(); err != nil && !cancelled {
				t.Errorf("the %s has not continued after the backup: %v", operation, err)
			}
			if err := second.wait().Err(); err != nil || !queued.shows(queued.name, diskSizes["a"]) {
				t.Errorf("the queued move has ended with %v, want it to succeed with the added disk", err)
			}
			for _, v := range []*vm{slow, queued} {
				must(t, "backup", "verify", v.name)
				v.checkData(0)
			}
		})
	}
}
