package checkpoint_test

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"quorate/resources/vm"
	"quorate/test/kit/fullfs"
)

func TestDeletingACheckpointOnAFullVolumeGivesSpace(t *testing.T) {
	for _, running := range []bool{false, true} {
		t.Run(fmt.Sprint("running=", running), func(t *testing.T) {
			r, volume := newRig(t, vm.Hardware{}), t.TempDir()
			fullfs.Mount(t, volume, 32)
			command(t, "cp", "-a", "--sparse=always", r.folder, volume)
			r.folder = filepath.Join(volume, name)
			r.start()
			r.write(0, 1)
			r.write(1, 1)
			id := r.create(false)
			r.write(0, 2) // the merge needs no new block
			if !running {
				r.kill()
			}
			filler := fullfs.Fill(t, volume)
			r.askDelete(id)
			r.settle()
			if fullfs.Free(t, volume) == 0 {
				t.Error("the volume is still full after the checkpoint was deleted")
			}
			must(t, os.Remove(filler))
			r.check()
		})
	}
}
