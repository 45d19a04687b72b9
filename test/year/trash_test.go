package year

import (
	"fmt"
	"slices"
	"time"
)

type trashEntry struct{ ID, Machine string }

// expireTrash deletes two VMs. One is restored on the sixth day, and the other expires on the seventh, like the copies of earlier steps.
func (y *year) expireTrash() {
	s := y.home
	y.measureEarly()
	s.run("vm delete "+fromVMware.Name()+" --yes", "vm delete "+fromProxmox.Name()+" --yes")
	s.setTrashAge(6 * day)
	y.liveFor(6)
	s.run("trash restore " + fromVMware.Name())
	y.checkImportedDisk(fromVMware)
	left := must[[]trashEntry](s, "trash list")
	if !slices.ContainsFunc(left, func(e trashEntry) bool { return e.Machine == fromProxmox.Name() }) {
		s.Fatalf("after six days the trash has %+v, want %s among them", left, fromProxmox.Name())
	}

	y.liveFor(1)
	s.setTrashAge(7*day - 2*time.Second)
	await(s, "the trash is empty", "trash list", func(all []trashEntry) bool { return len(all) == 0 })
	s.Eventually("each entry has expired, and its files are gone", func() error {
		files, _ := s.Sh("s1", "find "+s.volumeDir()+"/.trash -mindepth 2")
		if n := s.countEvents("trash-expired"); n != len(left) || files != "" {
			return fmt.Errorf("%d of %d entries have their event, and the trash has the files %q", n, len(left), files)
		}
		return nil
	})
}

// setTrashAge stores the age that clusterd would have measured by its monotonic clock, and makes it read the trash again.
func (s *site) setTrashAge(age time.Duration) {
	s.MustSh("s1", fmt.Sprintf(`set -e; cd %s/.trash; for entry in */; do echo %d >"$entry/age"; done; touch .`,
		s.volumeDir(), age/time.Second))
}
