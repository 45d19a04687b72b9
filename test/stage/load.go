package stage

import (
	"context"
	"fmt"

	"quorate/test/lab/box"
)

// busyScript gives a node a fake /proc/stat, as lxcfs does for a container, because the lab's nodes share the
// host's CPUs. It continues the counters as if the CPUs were $1 percent busy, until its file is removed.
const busyScript = `
cat /proc/stat >/run/stat && mount --bind /run/stat /proc/stat || exit 1
set -- "$1" $(head -n 1 /run/stat)
cpus=$(grep -c '^cpu[0-9]' /run/stat)
busy=$(($3 + $4 + $5 + $8 + $9)) idle=$(($6 + $7))
while [ -e /run/stat.busy ]; do
	busy=$((busy + cpus * $1)) idle=$((idle + cpus * (100 - $1)))
	{ printf 'cpu  %020d 0 0 %020d 0 0 0 0 0 0\n' $busy $idle; for i in $(seq $cpus); do echo "cpu$i 0 0 0 0 0 0 0 0 0 0"; done; } 1<>/run/stat
	sleep 1
done
umount /proc/stat`

// Busy makes clusterd see the given percentage of non-VM CPU load on a node, until the returned function is
// called.
func (s *Stage) Busy(node string, percent int) (undo func()) {
	s.t.Helper()
	s.Tell("%s: its CPUs are busy %d %% of the time", node, percent)
	s.run(node, "touch", "/run/stat.busy")
	done := make(chan error, 1)
	s.wg.Go(func() {
		code, err := s.Lab.Exec(context.Background(), node, []string{"sh", "-c", busyScript, "busy", fmt.Sprint(percent)}, box.Stdio{})
		if err == nil && code != 0 {
			err = fmt.Errorf("exit status %d", code)
		}
		done <- err
	})
	return func() {
		s.t.Helper()
		s.run(node, "rm", "/run/stat.busy")
		s.Check(<-done)
	}
}
