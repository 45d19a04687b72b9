package foreign

import (
	"io"
	"strings"
)

// hyperVLeastMemory is the smallest memory that Hyper-V gives a VM, in bytes.
const hyperVLeastMemory = 32 << 20

// HyperVState reports what a .VMRS file shows of its VM. It reads only the tables of the file, which can be as large as the VM's memory.
//
// A saved VM has keys below /savedstate, or below /savedVM up to version 5.0 (FORMAT.md of OpenVMM, appendix A). While a VM runs whose
// automatic stop action is Save, Hyper-V reserves the space for its memory in the file. Other running VMs are not recognised.
func HyperVState(vmrs io.ReaderAt, size int64) (saved, running bool, err error) {
	f, err := openHVS(vmrs, size)
	if err != nil {
		return false, false, err
	}
	states := map[hvsPlace]bool{}
	parents := map[hvsPlace]bool{}
	err = f.visitTables(func(t hvsTable) bool {
		for _, e := range t.entries {
			if e.parent == (hvsPlace{}) && (strings.EqualFold(e.name, "savedstate") || strings.EqualFold(e.name, "savedVM")) {
				states[e.place] = true
			}
			parents[e.parent] = true
			saved = saved || states[e.parent] || states[e.place] && parents[e.place]
		}
		return !saved && len(parents)+len(states) <= maxElements
	})
	if err != nil {
		return false, false, err
	}
	if !saved && len(parents)+len(states) > maxElements {
		return false, false, errHVS("it has more than %d keys", maxElements)
	}
	return saved, !saved && size >= hyperVLeastMemory, nil
}
