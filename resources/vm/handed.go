package vm

import (
	"fmt"
	"os"
	"strings"

	"quorate/resources/vm/hostfile"
)

// passedFiles are the open files that QEMU inherits, because it has no permission to open them itself. Host
// files are passed as descriptor sets (QEMU's -add-fd).
type passedFiles struct {
	files allowedFiles
	open  []func() (*os.File, error)
	sets  map[string]string // the file of each set, by QEMU's path of it
}

// firstHanded is the number of the first descriptor that a process gets besides the three standard
// ones (exec.Cmd's ExtraFiles).
const firstHanded = 3

// add returns the number that the descriptor will have.
func (f *passedFiles) add(open func() (*os.File, error)) int {
	f.open = append(f.open, open)
	return firstHanded + len(f.open) - 1
}

// set adds a file of the host, and returns QEMU's path of it and the option that creates it.
// query-fdsets returns note for it.
func (f *passedFiles) set(note, path string, flags int) (inside string, option []string) {
	n := f.add(func() (*os.File, error) { return hostfile.OpenPrivate(f.files.at(path), flags) })
	inside = fdSet(n)
	if f.sets == nil {
		f.sets = map[string]string{}
	}
	f.sets[inside] = path
	return inside, []string{"-add-fd", fmt.Sprintf("fd=%d,set=%d,opaque=%s", n, n, escape(note))}
}

// fdSet is QEMU's path of a set of descriptors.
func fdSet(id int) string { return fmt.Sprintf("/dev/fdset/%d", id) }

// named replaces QEMU's names of files in a text by their paths.
func (f *passedFiles) named(text string) string {
	var pairs []string
	for inside, path := range f.sets {
		pairs = append(pairs, inside+"]", path+"]", inside+"'", path+"'") // as QEMU quotes them
	}
	return strings.NewReplacer(pairs...).Replace(text)
}

// openAll opens the files.
func (f *passedFiles) openAll() (files []*os.File, err error) {
	for _, open := range f.open {
		file, err := open()
		if err != nil {
			hostfile.CloseAll(files)
			return nil, err
		}
		files = append(files, file)
	}
	return files, nil
}
