package agent

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"connectrpc.com/connect"
	"go.uber.org/zap"

	"quorate/cluster/api/apipb"
	pb "quorate/cluster/clusterpb"
	"quorate/internal/image"
	"quorate/internal/shell"
	"quorate/resources/media"
	"quorate/resources/vm"
)

// mediaFolder is where a volume has its media. No machine or group can have that name, and so no
// folder of theirs is ever taken for it, nor it for one of theirs.
const mediaFolder = ".media"

// MediaPlace is a folder of media: on a volume, or the node's own.
type MediaPlace struct {
	media.Store
	Volume string // empty: the node's own
}

// OwnMedia is the folder that the node's configuration names, where it names one.
func (s *Server) OwnMedia() (MediaPlace, bool) {
	return MediaPlace{Store: media.Store{Folder: s.files().media, MayBeLink: true}}, s.Opt.MediaDir != ""
}

// MediaOn is the folder that a volume has for media.
func (a *Agent) MediaOn(volume string) MediaPlace {
	return MediaPlace{Store: media.Store{Folder: filepath.Join(a.Server.Opt.StorageDir, volume, mediaFolder)}, Volume: volume}
}

// readableVolumes are the volumes that this node has, and those that it does not read just now.
func (a *Agent) readableVolumes() (here, away []string) {
	a.DB.View(func(s *pb.State) {
		for _, name := range slices.Sorted(maps.Keys(s.Volumes)) {
			if state := s.Volumes[name].Status[a.ID.NodeID].GetState(); state == "direct" || state == "redirected" {
				here = append(here, name)
			} else {
				away = append(away, name)
			}
		}
	})
	return here, away
}

// MediaPlaces are all folders of media that this node reaches.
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

// MediumNamed finds a medium by its name or its path; on one volume alone, where that is named.
func (a *Agent) MediumNamed(name, volume string) (MediaPlace, media.Medium, error) {
	var at []MediaPlace
	var found media.Medium
	var alike []MediaPlace // those that have one of this name in another case
	var same media.Medium
	var fault error // of one folder, which keeps no other medium from being found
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
		return MediaPlace{}, found, connect.NewError(connect.CodeInvalidArgument, fmt.Errorf("there are several media with the name %q: name one by its path, %s", name, strings.Join(paths, " or ")))
	case fault != nil:
		return MediaPlace{}, found, fault
	case len(alike) == 1:
		return alike[0], same, nil
	case len(alike) > 1:
		return MediaPlace{}, found, connect.NewError(connect.CodeNotFound, fmt.Errorf("there is no medium %q, but there are several that differ only in case: write the name exactly as `clusterctl media list` shows it", name))
	}
	return MediaPlace{}, found, connect.NewError(connect.CodeNotFound, fmt.Errorf("there is no medium %q: see `clusterctl media list`, and upload one with `clusterctl media add FILE`", name))
}

// pathOf is the path of a file that is named for a machine: by its whole path, or as a medium.
func (a *Agent) pathOf(named string) (string, error) {
	if filepath.IsAbs(named) {
		return named, nil
	}
	if strings.Contains(named, "/") {
		return "", connect.NewError(connect.CodeInvalidArgument, fmt.Errorf("name the file by its whole path, or a medium by its name, not %q", named))
	}
	place, one, err := a.MediumNamed(named, "")
	return filepath.Join(place.Folder, one.Name), err
}

// OpenNamed opens a file that is named for a machine, and says by which path. Root may name any.
func (a *Agent) OpenNamed(named string, root bool) (*os.File, string, error) {
	path, err := a.pathOf(named)
	if err != nil {
		return nil, "", err
	}
	if !root {
		f, err := a.Server.files().shared(path)
		return f, path, err
	}
	f, _, err := openNamed(path)
	if errors.Is(err, fs.ErrNotExist) {
		err = connect.NewError(connect.CodeNotFound, fmt.Errorf("there is no file %s on %s: name one that is there, or a medium (`clusterctl media list`)", path, a.ID.NodeName))
	}
	return f, path, err
}

// MediumFor is the path of what is to get into a machine's drive.
func (a *Agent) MediumFor(named string, root bool) (string, error) {
	f, path, err := a.OpenNamed(named, root)
	if err != nil {
		return "", err
	}
	defer f.Close()
	if err := regular(f); err != nil {
		return "", err
	}
	return path, Unfit(isMedium(f, named))
}

// isMedium refuses a file that is known to be something else than a medium for a drive.
func isMedium(f *os.File, named string) error {
	content, err := os.Open(fmt.Sprintf("/proc/self/fd/%d", f.Fd())) // f has none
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

// Unfit is an error for whoever has named a file that cannot be used so.
func Unfit(err error) error {
	if errors.Is(err, image.ErrUnfit) {
		return connect.NewError(connect.CodeFailedPrecondition, err)
	}
	return err
}

// InstallFrom fills in what a new machine is installed from. end is called when it was made.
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

// MediaUsers are the machines that name a file in their settings, or have a disk that is based on it, by
// its path: also those that are not highly available. unknown are the volumes whose machines cannot be read.
func (a *Agent) MediaUsers() (by map[string][]string, unknown []string) {
	type found struct {
		volume string
		places []vm.Place
		err    error
	}
	here, unknown := a.readableVolumes()
	results := make(chan found, len(here)) // who comes too late waits for nobody
	for _, volume := range here {
		go func() {
			places, err := a.placesOn(volume)
			results <- found{volume, places, err}
		}()
	}
	by = map[string][]string{}
	for late := time.After(settingsTimeout); len(here) > 0; {
		select {
		case f := <-results:
			here = slices.DeleteFunc(here, func(v string) bool { return v == f.volume })
			if f.err != nil {
				a.Log.Warn("cannot list the machines on a volume", zap.String("volume", f.volume), zap.Error(f.err))
				unknown = append(unknown, f.volume)
			}
			for _, p := range f.places {
				for _, path := range append(p.Files(), p.Bases()...) {
					by[path] = append(by[path], p.Name)
				}
			}
		case <-late:
			return by, append(unknown, here...)
		}
	}
	return by, unknown
}

// placesOn are all machines that have their folder on a volume.
func (a *Agent) placesOn(volume string) ([]vm.Place, error) {
	entries, err := os.ReadDir(filepath.Join(a.Server.Opt.StorageDir, volume))
	if err != nil {
		return nil, err
	}
	var out []vm.Place
	for _, e := range entries {
		if !e.IsDir() || vm.CheckName(e.Name()) != nil {
			continue
		}
		folder := a.Folder(volume, e.Name())
		s, err := vm.Load(folder)
		if errors.Is(err, fs.ErrNotExist) {
			continue // it is no machine's
		} else if err != nil {
			a.Log.Warn("cannot read the settings of a machine", zap.String("machine", e.Name()), zap.Error(err))
			continue
		}
		out = append(out, vm.Place{Settings: s, Folder: folder})
	}
	return out, nil
}

// PlacesOnVolumes returns the machines on all volumes that answer here, also those that are not highly available.
func (a *Agent) PlacesOnVolumes() (all []vm.Place) {
	here, _ := a.readableVolumes()
	for _, volume := range here {
		ctx, cancel := context.WithTimeout(a.Ctx, settingsTimeout)
		places, _ := Awaited(ctx, func() ([]vm.Place, error) { return a.placesOn(volume) })
		cancel()
		all = append(all, places...)
	}
	return all
}

// Unused refuses to touch a medium that a machine has, or may have.
func (a *Agent) Unused(path string) error {
	by, unknown := a.MediaUsers()
	switch names := by[path]; {
	case len(names) > 0:
		return connect.NewError(connect.CodeFailedPrecondition, fmt.Errorf("%s is used by %s: eject it first with `clusterctl vm eject %s`", path, strings.Join(names, ", "), shell.Quote(names[0])))
	case len(unknown) > 0:
		return connect.NewError(connect.CodeFailedPrecondition, fmt.Errorf("machines on %s may use %s, and their settings cannot be read now: see `clusterctl csv list`", strings.Join(unknown, ", "), path))
	}
	return nil
}

// withMediumHere takes a medium out of the drive of a machine that is about to start where its volume is
// lost to this node, and is another than the machine's: the machine would wait for it. One that has nothing
// else to boot does.
func (a *Agent) withMediumHere(s vm.Settings, folder string) vm.Settings {
	away := a.lostVolumeOf(s.ISO)
	if away == "" || IsBelow(filepath.Join(a.Server.Opt.StorageDir, away), folder) || !s.Boots(folder) {
		return s
	}
	a.Log.Warn("the medium is on a volume that this node cannot reach: the machine starts without it", zap.String("machine", s.Name), zap.String("medium", s.ISO), zap.String("volume", away))
	s.ISO = ""
	return s
}

// lostVolumeOf is the volume that a path lies on, where this node does not reach that. One that is paused has a new
// coordinator in a moment.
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

// FilesAllowed refuses a machine whose settings name files that it may not have: it could not start.
func (a *Agent) FilesAllowed(p vm.Place) error {
	for _, path := range p.Files() {
		f, err := a.Server.openForMachine(p.Folder, path)
		if err == nil {
			f.Close()
		} else if !errors.Is(err, fs.ErrNotExist) { // what is not there yet may come
			return connect.NewError(connect.CodeFailedPrecondition, err)
		}
	}
	return nil
}

// Folder is where a machine lies on a volume, from this node.
func (a *Agent) Folder(volume, name string) string {
	return filepath.Join(a.Server.Opt.StorageDir, volume, name)
}
