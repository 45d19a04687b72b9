package agent

import (
	"errors"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"connectrpc.com/connect"
	"go.uber.org/zap"

	"quorate/cluster"
	"quorate/cluster/api/apipb"
	pb "quorate/cluster/clusterpb"
	"quorate/host/files/beneath"
	"quorate/host/image"
	"quorate/internal/catalog"
	"quorate/internal/message"
	"quorate/internal/rpcerr"
	"quorate/resources/media"
	"quorate/resources/vm"
)

// mediaFolder is the directory for media on a volume. It is not a valid name for a VM or group, so it never
// collides with their directories.
const mediaFolder = ".media"

// MediaPlace is a media directory, on a volume or local to the node.
type MediaPlace struct {
	media.Store
	Volume string // empty for the node's local directory
}

// OwnMedia returns the node's local media directory, if one is configured.
func (s *Server) OwnMedia() (MediaPlace, bool) {
	return MediaPlace{Folder: s.files().media, MayBeLink: true}, s.Opt.MediaDir != ""
}

// MediaOn returns the media directory of a volume.
func (a *Agent) MediaOn(volume string) MediaPlace {
	return MediaPlace{Folder: filepath.Join(a.Server.Opt.StorageDir, volume, mediaFolder), Volume: volume}
}

// readableVolumes returns the volumes that this node can currently read, and those that it cannot. The local volume of another
// node is left out, unless one of its VMs has a disk elsewhere.
func (a *Agent) readableVolumes() (here, away []string) {
	a.ViewAfterHandovers(func(s *pb.State) {
		for _, name := range slices.Sorted(maps.Keys(s.Volumes)) {
			if state := s.Volumes[name].Status[a.ID.NodeID].GetState(); state == "direct" || state == "redirected" {
				here = append(here, name)
			} else if cluster.IsMeantFor(s.Volumes[name], s.Nodes[a.ID.NodeID]) || cluster.ReachesBeyond(s, name) {
				away = append(away, name)
			}
		}
	})
	return here, away
}

// MediaPlaces returns all media directories that this node can reach.
func (a *Agent) MediaPlaces() (out []MediaPlace) {
	if own, is := a.Server.OwnMedia(); is {
		out = append(out, own)
	}
	here, _ := a.readableVolumes()
	for _, name := range here {
		out = append(out, a.MediaOn(name))
	}
	return out
}

// MediumNamed finds an ISO or disk image by name or path. If volume is set, only that volume is searched.
func (a *Agent) MediumNamed(name, volume string) (MediaPlace, media.Medium, error) {
	var at []MediaPlace
	var found media.Medium
	var alike []MediaPlace // directories with a name that differs only in case
	var same media.Medium
	var fault error // an error in one directory does not prevent a match in another
	base := name
	if strings.Contains(name, "/") {
		base = filepath.Base(name)
	}
	for _, p := range a.MediaPlaces() {
		if volume != "" && p.Volume != volume || base != name && filepath.Clean(name) != filepath.Join(p.Folder, base) {
			continue
		}
		one, err := p.Stat(base)
		if err == nil {
			at, found = append(at, p), one
			continue
		}
		if !errors.Is(err, fs.ErrNotExist) {
			fault = err
			continue
		}
		list, err := p.List()
		if err != nil {
			fault = err
		}
		for _, other := range list {
			if strings.EqualFold(other.Name, base) {
				alike, same = append(alike, p), other
			}
		}
	}
	switch {
	case len(at) == 1:
		return at[0], found, nil
	case len(at) > 1:
		var paths []string
		for _, p := range at {
			paths = append(paths, filepath.Join(p.Folder, base))
		}
		return MediaPlace{}, found, rpcerr.Invalid(catalog.ImageNameAmbiguous.Err(name, message.ListOf(paths, " or ")))
	case fault != nil:
		return MediaPlace{}, found, fault
	case len(alike) == 1:
		return alike[0], same, nil
	case len(alike) > 1:
		return MediaPlace{}, found, rpcerr.NotFound(catalog.ImageNameCase.Err(name))
	}
	return MediaPlace{}, found,
		rpcerr.NotFound(catalog.NoSuchImage.Err(name))
}

// pathOf resolves a file given for a VM, which is an absolute path or the name of an image in a media
// directory.
func (a *Agent) pathOf(named string) (string, error) {
	if filepath.IsAbs(named) {
		return named, nil
	}
	if strings.Contains(named, "/") {
		return "", rpcerr.Invalid(catalog.ImagePathRelative.Err(named))
	}
	place, one, err := a.MediumNamed(named, "")
	return filepath.Join(place.Folder, one.Name), err
}

// OpenNamed opens a file given for a VM, and returns its path. Root may name any file.
func (a *Agent) OpenNamed(named string, root bool) (*os.File, string, error) {
	path, err := a.pathOf(named)
	if err != nil {
		return nil, "", err
	}
	if !root {
		f, err := a.Server.files().openShared(path)
		return f, path, err
	}
	f, _, err := beneath.Pin(path)
	if errors.Is(err, fs.ErrNotExist) {
		err = rpcerr.NotFound(catalog.NoSuchFileOnNode.Err(path, a.ID.NodeName))
	}
	return f, path, err
}

// OpenNamedOrDirectory is like OpenNamed, and accepts a directory too.
func (a *Agent) OpenNamedOrDirectory(named string, root bool) (*os.File, error) {
	if root || !filepath.IsAbs(named) {
		f, _, err := a.OpenNamed(named, root)
		return f, err
	}
	return a.Server.files().pinShared(named, func(f *os.File) error {
		if info, err := f.Stat(); err == nil && info.IsDir() {
			return nil
		}
		return checkRegular(f)
	})
}

// MediumFor validates an ISO image for a VM's CD drive, and returns its path.
func (a *Agent) MediumFor(named string, root bool) (string, error) {
	f, path, err := a.OpenNamed(named, root)
	if err != nil {
		return "", err
	}
	defer f.Close()
	if err := checkRegular(f); err != nil {
		return "", err
	}
	return path, Unfit(checkISO(f, named))
}

// checkISO refuses a file that is known not to be an ISO image.
func checkISO(f *os.File, named string) error {
	content, err := beneath.Reopen(f, os.O_RDONLY) // f is an O_PATH descriptor and cannot be read
	if err != nil {
		return err
	}
	defer content.Close()
	info, err := content.Stat()
	if err != nil {
		return err
	}
	return image.CheckMedium(content, info.Size(), named)
}

// Unfit converts image.ErrUnfit into an RPC error for the caller that named the unsuitable file.
func Unfit(err error) error {
	if errors.Is(err, image.ErrUnfit) {
		return connect.NewError(connect.CodeFailedPrecondition, err)
	}
	return err
}

// InstallFrom fills in the ISO images and the disk image from which a new VM is installed. Call end after the
// VM is created.
func (a *Agent) InstallFrom(spec *vm.Spec, r *apipb.VmCreateRequest, root bool) (end func(), err error) {
	if r.Iso != "" {
		if spec.ISO, err = a.MediumFor(r.Iso, root); err != nil {
			return nil, err
		}
	}
	if r.Hardware.GetDrivers() != "" {
		if spec.Hardware.Drivers, err = a.MediumFor(r.Hardware.Drivers, root); err != nil {
			return nil, err
		}
	}
	if r.Image == "" {
		return func() {}, nil
	}
	if spec.Opened, spec.Image, err = a.OpenNamed(r.Image, root); err != nil {
		return nil, err
	}
	return func() { spec.Opened.Close() }, nil
}

// Unused returns an error if a VM uses, or may use, an image.
func (a *Agent) Unused(path string) error {
	by, incomplete := a.FileUsers("")
	importing := ""
	var elsewhere error // VMs on the local volume of another node reach an image on a shared volume
	a.DB.View(func(s *pb.State) {
		importing = cluster.ImportingFrom(s, path)
		if home := s.Volumes[vm.VolumeOf(a.Server.Opt.StorageDir, path)]; home != nil && !cluster.IsLocal(home) {
			for _, name := range slices.Sorted(maps.Keys(s.Volumes)) {
				if v := s.Volumes[name]; !cluster.IsMeantFor(v, s.Nodes[a.ID.NodeID]) {
					elsewhere = rpcerr.Refused(catalog.ImageMaybeInUseOnNode.Err(name, path, v.LocalNode))
				}
			}
		}
	})
	switch names := by[path]; {
	case importing != "":
		return rpcerr.Refused(catalog.ImageBeingCopied.Err(importing, path))
	case len(names) > 0:
		return rpcerr.Refused(catalog.ImageInUse.Err(path, message.ListOf(names, ", "), names[0]))
	case elsewhere != nil:
		return elsewhere
	}
	return incomplete
}

// withoutUnreachableISO ejects the ISO image of a starting VM if the image is on a different volume that this
// node cannot reach, because the VM would wait for it. A VM with nothing else to boot from keeps the image
// and waits.
func (a *Agent) withoutUnreachableISO(s vm.Settings, folder string) vm.Settings {
	away := a.lostVolumeOf(s.ISO)
	if away == "" || IsBelow(filepath.Join(a.Server.Opt.StorageDir, away), folder) || !s.Boots(folder) {
		return s
	}
	a.Log.Warn("the ISO image is on a volume that this node cannot reach: the VM starts without it", zap.String("machine", s.Name),
		zap.String("medium", s.ISO), zap.String("volume", away))
	s.ISO = ""
	return s
}

// lostVolumeOf returns the volume that contains path if this node cannot reach it. A paused volume is not
// lost, because it is about to get a new coordinator.
func (a *Agent) lostVolumeOf(path string) (lost string) {
	a.DB.View(func(s *pb.State) {
		for name, v := range s.Volumes {
			state := v.Status[a.ID.NodeID].GetState()
			if IsBelow(filepath.Join(a.Server.Opt.StorageDir, name), path) && !slices.Contains([]string{"direct", "redirected", "paused"}, state) {
				lost = name
			}
		}
	})
	return lost
}

// FilesAllowed refuses a VM whose settings name files that it may not use, because the VM could not start.
func (a *Agent) FilesAllowed(p vm.Place) error {
	for _, path := range p.Files() {
		f, err := a.Server.openForMachine(p.Folder, path)
		if err == nil {
			f.Close()
		} else if !errors.Is(err, fs.ErrNotExist) { // a missing file may be created later
			return connect.NewError(connect.CodeFailedPrecondition, err)
		}
	}
	return nil
}

// Folder returns this node's path to a VM's directory on a volume.
func (a *Agent) Folder(volume, name string) string {
	return filepath.Join(a.Server.Opt.StorageDir, volume, name)
}
