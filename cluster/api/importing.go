package api

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"golang.org/x/sys/unix"

	"quorate/cluster/agent"
	"quorate/internal/image"
	"quorate/internal/rpcerr"
	"quorate/internal/shell"
	"quorate/resources/vm"
	"quorate/resources/vm/appliance"
)

// maxImportFiles is the maximum number of files named for one VM.
const maxImportFiles = 100

// importer opens the files of a VM exported by another program. The caller may name any file that the caller
// may give to a VM. Files referenced by another file, which may be untrusted, must be in that file's
// directory.
type importer struct {
	agent *agent.Agent
	root  bool // the caller is root on this node
	close []io.Closer
}

// inputFile is a file that the caller named.
type inputFile struct {
	name    string // as the caller wrote it
	path    string // the real path
	file    *os.File
	size    int64
	kind    image.Kind
	members []image.Member // of an archive
}

func (i *importer) end() {
	for _, c := range i.close {
		c.Close()
	}
}

// read returns the VM that the files describe, with an image for each of its disks. Disks without a
// description make a VM with no other settings.
func (i *importer) read(files []string) (m appliance.Machine, images []vm.Image, err error) {
	if len(files) == 0 || len(files) > maxImportFiles {
		return m, nil, rpcerr.Invalidf("name the files of one VM: there are %d, and at most %d are allowed", len(files), maxImportFiles)
	}
	var from *inputFile
	var disks []*inputFile
	for _, name := range files {
		g, err := i.open(name)
		if err != nil {
			return m, nil, err
		}
		is, err := g.describe(&m)
		switch {
		case err != nil:
			return m, nil, rpcerr.Refusedf("%s: %w", name, err)
		case is && from != nil:
			return m, nil, rpcerr.Refusedf("%s and %s both describe a VM: import them one at a time", from.name, name)
		case is:
			from = g
		default:
			disks = append(disks, g)
		}
	}
	if disks, err = withoutParts(disks); err != nil {
		return m, nil, err
	}
	if from == nil {
		if len(disks) == 0 {
			return m, nil, rpcerr.Refusedf("%s names itself as its data file: it is damaged", files[0])
		}
		for _, g := range disks {
			m.Disks = append(m.Disks, appliance.Disk{File: g.name})
			images = append(images, i.image(g))
		}
		m.Name = strings.TrimSuffix(filepath.Base(files[0]), filepath.Ext(files[0]))
		return m, images, nil
	}
	renamed := areRenamed(disks, m.Disks)
	for _, d := range m.Disks {
		var img vm.Image
		if d.File != "" && renamed {
			img, disks = i.image(disks[0]), disks[1:]
		} else if d.File != "" {
			if img, disks, err = i.find(d, from, disks); err != nil {
				return m, nil, err
			}
		}
		images = append(images, img)
	}
	if len(disks) > 0 {
		return m, nil, rpcerr.Refusedf("%s is not a disk of the VM that %s describes: leave it out", disks[0].name, from.name)
	}
	return m, images, nil
}

// areRenamed reports whether the named disks are all the disks of a VM under other names, for example after a
// conversion. They are then matched in the order of the description.
func areRenamed(disks []*inputFile, of []appliance.Disk) bool {
	of = slices.DeleteFunc(slices.Clone(of), func(d appliance.Disk) bool { return d.File == "" })
	return len(disks) == len(of) && len(disks) > 0 && !slices.ContainsFunc(disks, func(g *inputFile) bool {
		return slices.ContainsFunc(of, func(d appliance.Disk) bool { return g.isNamed(d.File) })
	})
}

// isNamed reports whether a path in a description, from any operating system, refers to this file.
func (g *inputFile) isNamed(name string) bool {
	return strings.EqualFold(filepath.Base(g.name), appliance.Base(name))
}

// open opens a file that the caller names.
func (i *importer) open(name string) (*inputFile, error) {
	named, _, err := i.agent.OpenNamed(name, i.root)
	if err != nil {
		return nil, err
	}
	defer named.Close()
	g := &inputFile{name: name}
	if g.path, err = os.Readlink(fmt.Sprintf("/proc/self/fd/%d", named.Fd())); err != nil {
		return nil, err
	}
	if g.file, err = os.OpenFile(fmt.Sprintf("/proc/self/fd/%d", named.Fd()), os.O_RDONLY|unix.O_NONBLOCK, 0); err != nil {
		return nil, rpcerr.Refusedf("%s cannot be read: %w", name, errors.Unwrap(err))
	}
	i.close = append(i.close, g.file)
	if info, err := g.file.Stat(); err != nil || info.IsDir() {
		return nil, cmp.Or(err, rpcerr.Refusedf("%s is a directory: name the files in it", name))
	}
	if g.size, err = g.file.Seek(0, io.SeekEnd); err != nil { // works for devices too
		return nil, rpcerr.Refusedf("%s is neither a file nor a disk", name)
	}
	if g.kind, err = image.Of(g.file, g.size); err == nil && g.kind == "tar" {
		g.members, err = image.Members(g.file, g.size)
	}
	if err != nil {
		return nil, agent.Unfit(fmt.Errorf("%s: %w", name, err))
	}
	return g, nil
}

// describe reads the description of a VM, if the file is or contains one.
func (g *inputFile) describe(m *appliance.Machine) (is bool, err error) {
	at, size := int64(0), g.size
	switch {
	case g.kind == "tar":
		one := slices.IndexFunc(g.members, func(m image.Member) bool { return strings.EqualFold(filepath.Ext(m.Name), ".ovf") })
		if one < 0 {
			return false, errors.New("the archive has no OVF descriptor: unpack it, and import the disks in it")
		}
		at, size = g.members[one].Offset, g.members[one].Size
	case g.kind != image.Raw:
		return false, nil
	}
	if ext := strings.ToLower(filepath.Ext(g.name)); ext == ".vmcx" {
		return false, errors.New("Hyper-V settings cannot be read: import the VM's disks (VHDX), and specify the rest with --memory, " +
			"--cpus and --os")
	}
	text, err := io.ReadAll(io.NewSectionReader(g.file, at, min(size, appliance.MaxText+1)))
	if err != nil {
		return false, err
	}
	// A disk never starts like XML, so an unparsable XML file is a bad description, not a disk.
	isXML := bytes.HasPrefix(bytes.TrimSpace(bytes.TrimPrefix(text, []byte("\ufeff"))), []byte("<"))
	if !isXML && size > appliance.MaxText {
		return false, nil
	}
	found, err := appliance.Parse(text)
	const least = 1 << 20 // minimum size of a disk with an operating system, in bytes
	if errors.Is(err, appliance.ErrUnknown) && !isXML && size >= least {
		return false, nil
	}
	if err != nil {
		return false, err
	}
	*m = found
	return true, nil
}

// withoutParts omits the extent files of a split VMware disk if the disk itself is named too, as with *.vmdk.
func withoutParts(disks []*inputFile) ([]*inputFile, error) {
	parts := map[string]bool{}
	for _, g := range disks {
		all, err := image.Split(g.file, g.size)
		if err != nil {
			return nil, agent.Unfit(fmt.Errorf("%s: %w", g.name, err))
		}
		for _, p := range all {
			parts[filepath.Join(filepath.Dir(g.path), p.Name)] = true
		}
	}
	return slices.DeleteFunc(disks, func(g *inputFile) bool { return parts[g.path] }), nil
}

func (i *importer) image(g *inputFile) vm.Image {
	return vm.Image{Name: g.name, File: g.file, Beside: i.siblingOpener(g.path)}
}

// find returns the image of a disk: one of the named disks, or a file in the archive or in the description's
// directory. left holds the named disks that remain unmatched.
func (i *importer) find(d appliance.Disk, from *inputFile, disks []*inputFile) (img vm.Image, left []*inputFile, err error) {
	if d.Packed != "" {
		return img, nil, rpcerr.Refusedf("the disk %s is compressed in %s (%s): export the VM again without compression",
			d.File, from.name, d.Packed)
	}
	names := []string{d.File}
	if plain, err := url.PathUnescape(d.File); err == nil && plain != d.File { // DSP0243, 7.1: it is a URI
		names = append(names, plain)
	}
	for _, name := range names {
		for at, g := range disks {
			if g.isNamed(name) {
				return i.image(g), slices.Delete(disks, at, at+1), nil
			}
		}
		for _, m := range from.members {
			if strings.TrimPrefix(m.Name, "./") == name {
				return vm.Image{Name: name + " in " + from.name, File: from.file, Offset: m.Offset, Size: m.Size}, disks, nil
			}
		}
	}
	if from.members != nil {
		return img, nil, rpcerr.Refusedf("%s is incomplete: it lacks the disk %s", from.name, d.File)
	}
	open := i.siblingOpener(from.path)
	for _, name := range slices.Concat(names, []string{appliance.Base(d.File)}) {
		if !filepath.IsLocal(name) {
			continue // a path on the VM's former host
		}
		f, err := open(name)
		if errors.Is(err, fs.ErrNotExist) {
			continue
		} else if err != nil {
			return img, nil, rpcerr.Refusedf("the disk %s of %s: %w", d.File, from.name, err)
		}
		i.close = append(i.close, f)
		path := filepath.Join(filepath.Dir(from.path), name)
		return vm.Image{Name: path, File: f, Beside: i.siblingOpener(path)}, disks, nil
	}
	return img, nil, rpcerr.Refusedf("the disk %s is not in the directory of %s: copy it there, or name it too, "+
		"as in `clusterctl vm import %s %s`", d.File, from.name, shell.Quote(from.name), shell.Quote(d.File))
}

// siblingOpener returns a function that opens files in the directory of path. Neither names nor symlinks can
// escape that directory.
func (i *importer) siblingOpener(path string) func(name string) (*os.File, error) {
	return func(name string) (*os.File, error) {
		folder, err := os.OpenRoot(filepath.Dir(path))
		if err != nil {
			return nil, err
		}
		defer folder.Close()
		f, err := folder.OpenFile(name, os.O_RDONLY|unix.O_NONBLOCK, 0) // opening a pipe would block
		if err != nil {
			return nil, err
		}
		info, err := f.Stat()
		if err == nil && !info.Mode().IsRegular() {
			err = fmt.Errorf("%s is not a file", name)
		}
		if err == nil && i.root {
			return f, nil
		}
		defer f.Close()
		if err != nil {
			return nil, err
		}
		// The directory may have been replaced since it was checked.
		lies, err := os.Readlink(fmt.Sprintf("/proc/self/fd/%d", f.Fd()))
		if err != nil {
			return nil, err
		}
		same, _, err := i.agent.OpenNamed(lies, false)
		return same, err
	}
}
