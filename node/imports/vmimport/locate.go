package vmimport

import (
	"io/fs"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"quorate/internal/catalog"
	"quorate/resources/vm/foreign"
)

// proxmoxVolume matches a volume ID: its storage, the name of its file, and the ID of its VM. That of a linked clone has the base image
// in between (pvesm(1), "Volumes" and "File naming conventions").
var proxmoxVolume = regexp.MustCompile(`^([\w.-]+):(?:.*/)?((?:vm|base)-(\d+)-[^/\\]+)$`)

// hostPath returns where the former host had a disk, if the description has a volume ID instead.
func hostPath(source, file string) string {
	volume := proxmoxVolume.FindStringSubmatch(file)
	if source != foreign.Proxmox || volume == nil {
		return file
	}
	storage := "/mnt/pve/" + volume[1]
	if volume[1] == "local" {
		storage = "/var/lib/vz"
	}
	return storage + "/images/" + volume[3] + "/" + volume[2]
}

// splitPath returns the names in a path of Linux or Windows.
func splitPath(path string) []string {
	const most = 32
	names := strings.FieldsFunc(path, func(r rune) bool { return r == '/' || r == '\\' })
	names = slices.DeleteFunc(names, func(name string) bool { return name == "." })
	return names[max(0, len(names)-most):]
}

func isRelative(path string) bool {
	return !strings.HasPrefix(path, "/") && !strings.HasPrefix(path, `\`) && !strings.Contains(path, ":")
}

// sharedDirectories counts the directories that two paths have in common just above their files.
func sharedDirectories(a, b string) (n int) {
	x, y := splitPath(foldName(a)), splitPath(foldName(b))
	for n+1 < min(len(x), len(y)) && x[len(x)-2-n] == y[len(y)-2-n] {
		n++
	}
	return n
}

// endsBelow returns the files to which an end of a path leads from dir. An end has at least this many names.
func (i *importer) endsBelow(dir string, names []string, least int) (paths []string) {
	for ; len(names) >= least; names = names[1:] {
		if path, found := i.walk(dir, names...); found {
			paths = append(paths, path)
		}
	}
	return paths
}

// home returns the directory that has both the description and the disks.
func (i *importer) home(source string) string {
	dir := filepath.Dir(i.from.path)
	home := filepath.Clean(belowHome[source].ReplaceAllString(dir, "/"))
	if i.within != "" && !filepath.IsLocal(i.shown(home)) {
		return dir
	}
	return home
}

// nearby returns the files of the VM's own directories that a path may mean. Outside the description's directory, it accepts only
// the names that the former host gives to disks.
func (i *importer) nearby(source, file string) (paths []string) {
	names := splitPath(hostPath(source, file))
	if len(names) == 0 {
		return nil
	}
	dir, last := filepath.Dir(i.from.path), names[len(names)-1]
	add := func(dir string, names ...string) { paths = append(paths, i.endsBelow(dir, names, len(names))...) }
	switch {
	case source == foreign.HyperV && isHyperVDisk(last):
		add(i.home(source), disksDirectory, last)
		paths = append(paths, i.endsBelow(i.home(source), names, 1)...)
	case hostPath(source, file) != file:
		paths = i.endsBelow(i.home(source), names, 1)
		if filepath.Ext(last) == "" { // a copy of a logical volume
			add(dir, last+".raw")
		}
	case len(names) == 2 && isRelative(file): // GROUP/IMAGE of oVirt
		add(i.home(""), "images", names[0], last)
	}
	for _, spelling := range spellings(last) {
		add(dir, spelling)
	}
	return paths
}

// elsewhere returns the files of a source that a path in a file of dir may mean: those to which an end of it leads from dir or from a
// directory above. A name alone is not enough.
func (i *importer) elsewhere(dir, path string) (paths []string) {
	if i.within == "" {
		return nil
	}
	if isRelative(path) {
		names := splitPath(i.shown(filepath.Join(dir, filepath.Join(splitPath(path)...))))
		return i.endsBelow(i.within, names, max(1, len(names)))
	}
	for above := i.shown(dir); ; above = filepath.Dir(above) {
		paths = append(paths, i.endsBelow(filepath.Join(i.within, above), splitPath(path), 2)...)
		if above == "." {
			return paths
		}
	}
}

// locate opens the disk whose path is on the former host. Of several files it takes the one whose path has the longest end in common
// with that, and then the VM's own.
func (i *importer) locate(source, file string) (*inputFile, error) {
	stated := hostPath(source, file)
	near := i.nearby(source, file)
	var best, tied string
	missing, most := fs.ErrNotExist, -1
	for _, path := range slices.Concat(near, i.elsewhere(filepath.Dir(i.from.path), stated)) {
		isNear := slices.Contains(near, path)
		score := 2 * sharedDirectories(stated, i.shown(path))
		if isNear {
			score++
		}
		if owner := i.otherOwner(source, stated, path, isNear); owner != "" {
			missing = catalog.DiskOfAnotherVM.Err(i.shown(path), i.shown(owner))
		} else if score > most {
			best, tied, most = path, "", score
		} else if score == most && path != best {
			tied = path
		}
	}
	if best == "" {
		return nil, missing
	} else if tied != "" {
		return nil, catalog.ImportedDiskAmbiguous.Err(i.shown(best), i.shown(tied))
	}
	return i.openFound(best)
}

// otherOwner returns the description of another VM that has at least as good a claim to a file, or "".
func (i *importer) otherOwner(source, stated, path string, isNear bool) string {
	if i.within == "" && source != foreign.HyperV { // the caller has put the file next to the description
		return ""
	}
	family, ours := diskFamily(path), sharedDirectories(stated, path)
	for _, around := range i.descriptionsAround(filepath.Dir(path)) {
		for _, other := range around.byDisk[family] {
			claims := func(theirs string) bool {
				switch {
				case diskFamily(theirs) != family:
					return false
				case isRelative(theirs):
					return filepath.Dir(filepath.Join(filepath.Dir(other.path), theirs)) == filepath.Dir(path)
				case isNear && foldName(theirs) == foldName(stated): // the VMs share the disk
					return false
				}
				return !isNear || sharedDirectories(theirs, path) >= ours
			}
			if other.path != i.from.path && slices.ContainsFunc(other.disks, claims) {
				return other.path
			}
		}
	}
	return ""
}

// openFound opens a file that walk has found.
func (i *importer) openFound(path string) (*inputFile, error) {
	return i.openBelow(filepath.Dir(path), filepath.Base(path))
}
