package agent

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"syscall"

	"connectrpc.com/connect"

	"quorate/cluster/access"
	"quorate/host/files/beneath"
	"quorate/internal/catalog"
	"quorate/internal/message"
	"quorate/internal/rpcerr"
	"quorate/resources/vm"
	"quorate/resources/vm/hostfile"
)

// hostFiles decides which files of this node a VM may use. A VM may use files on the shared volumes and in
// the media directory. Only root can grant any other file or a device, either over the local socket or in a
// settings file that no other user can write.
type hostFiles struct {
	storage string // directory where the volumes are mounted
	media   string // the node's local media directory; empty if there is none
}

// files returns this node's file access rules.
func (s *Server) files() hostFiles {
	f := hostFiles{storage: filepath.Clean(s.Opt.StorageDir)}
	if s.Opt.MediaDir != "" {
		f.media = filepath.Clean(s.Opt.MediaDir)
	}
	return f
}

// openForMachine implements vm.Options.Open.
func (s *Server) openForMachine(folder, path string) (*os.File, error) {
	return s.files().forMachine(folder, path)
}

// ByRoot reports whether the caller is root on a node: on this one, or on another node whose clusterd
// forwarded the request and set passedOn.
func ByRoot(ctx context.Context, passedOn bool) bool {
	by := access.CallerOf(ctx).Role
	return by == access.Root || by == access.Node && passedOn
}

// errNotShared returns the error for a file that a VM may not use, with the remedy.
func (f hostFiles) errNotShared(path string, why message.Text) error {
	places := message.Plain(f.storage)
	if f.media != "" {
		places = message.Concat(places, catalog.OrMediaDirectory.With(f.media))
	}
	return connect.NewError(connect.CodePermissionDenied, catalog.HostFileOutside.Err(path, why, places))
}

// IsBelow reports whether a clean absolute path is inside a directory.
func IsBelow(folder, path string) bool {
	return folder != "" && strings.HasPrefix(path, strings.TrimSuffix(folder, "/")+"/")
}

// containsLexically reports whether a path, without resolving symlinks, is inside the directories that VMs
// may use.
func (f hostFiles) containsLexically(path string) bool {
	path = filepath.Clean(path)
	return IsBelow(f.storage, path) || IsBelow(f.media, path)
}

// containsRealPath reports whether a resolved path is inside the directories that VMs may use.
func (f hostFiles) containsRealPath(lies string) bool {
	for _, folder := range []string{f.storage, f.media} {
		if folder == "" {
			continue
		}
		if real, err := filepath.EvalSymlinks(folder); err == nil && IsBelow(real, lies) {
			return true
		}
	}
	return false
}

// openShared opens a file for a remote caller. A path outside the shared directories is not accessed at all,
// so that the caller cannot learn whether it exists.
func (f hostFiles) openShared(path string) (*os.File, error) { return f.pinShared(path, checkRegular) }

// pinShared is openShared for the kinds of files that checkKind accepts.
func (f hostFiles) pinShared(path string, checkKind func(*os.File) error) (*os.File, error) {
	if !filepath.IsAbs(path) || !f.containsLexically(path) {
		return nil, f.errNotShared(path, catalog.IsNotBelow.With())
	}
	file, lies, err := beneath.Pin(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, rpcerr.NotFound(catalog.NoSuchHostFile.Err(path))
	} else if err != nil {
		return nil, err
	}
	if !f.containsRealPath(lies) {
		err = f.errNotShared(path, catalog.LinksOutside.With())
	} else {
		err = checkKind(file)
	}
	if err != nil {
		file.Close()
		return nil, err
	}
	return file, nil
}

// checkRegular refuses directories, devices, pipes and sockets.
func checkRegular(f *os.File) error {
	if err := beneath.CheckRegular(f); err != nil {
		return rpcerr.Refused(err)
	}
	return nil
}

// forMachine opens a file named in the settings of the VM in folder.
func (f hostFiles) forMachine(folder, path string) (*os.File, error) {
	if !f.containsLexically(path) {
		if !writableOnlyByRoot(folder) {
			return nil, catalog.UntrustedSettingsPath.Err(path, f.storage, folder, chownAdvice(folder))
		}
		file, _, err := beneath.Pin(path)
		return file, err
	}
	file, lies, err := beneath.Pin(path)
	if err != nil {
		return nil, err
	}
	if f.containsRealPath(lies) {
		if err = checkRegular(file); err == nil {
			err = f.checkForeignFile(folder, lies)
		}
		if err == nil {
			return file, nil
		}
	}
	file.Close()
	// A symlink that root created in the VM's directory is trusted like an entry in its settings.
	if to := linkOfRoot(folder, path); filepath.IsAbs(to) && !f.containsLexically(to) {
		return f.forMachine(folder, to)
	}
	if err != nil {
		return nil, err
	}
	return nil, catalog.LinkOutsideStorage.Err(path, f.storage, vm.SettingsPath(folder))
}

// checkForeignFile refuses a file in the directory of another VM or group, unless only root and the volume's
// owner can write the settings of the VM in folder.
func (f hostFiles) checkForeignFile(folder, lies string) error {
	volume := filepath.Dir(filepath.Clean(folder))
	owner, err := os.Stat(volume)
	if err != nil {
		return err
	}
	if writableOnlyBy(folder, os.Geteuid(), int(owner.Sys().(*syscall.Stat_t).Uid)) {
		return nil
	}
	home, err := filepath.EvalSymlinks(folder)
	if err != nil {
		return err
	}
	storage, err := filepath.EvalSymlinks(f.storage)
	if err != nil {
		return err
	}
	inVolume, on := strings.CutPrefix(lies, storage+"/")
	_, inVolume, _ = strings.Cut(inVolume, "/")
	if !on || IsBelow(home, lies) || IsBelow(mediaFolder, inVolume) || !strings.Contains(inVolume, "/") {
		return nil
	}
	return catalog.OutsideUntrustedDirectory.Err(lies, folder, chownAdvice(folder))
}

// chownAdvice returns the commands with which root takes ownership of a VM's settings.
func chownAdvice(folder string) message.Text {
	return catalog.ChownAdvice.With(folder, vm.SettingsPath(folder))
}

// linkOfRoot returns the target of a symlink that root created directly in folder, or "" if path is not such
// a link.
func linkOfRoot(folder, path string) string {
	if filepath.Dir(filepath.Clean(path)) != filepath.Clean(folder) {
		return ""
	}
	dir, err := beneath.Dir(folder)
	if err != nil {
		return ""
	}
	defer dir.Close()
	to, link, err := beneath.ReadLink(dir, filepath.Base(path))
	if err != nil || int(link.Uid) != os.Geteuid() {
		return ""
	}
	return to
}

// writableOnlyByRoot reports whether only root can write a VM's settings and directory.
func writableOnlyByRoot(folder string) bool { return writableOnlyBy(folder, os.Geteuid()) }

// writableOnlyBy reports whether only the given users can write a VM's settings and directory.
func writableOnlyBy(folder string, users ...int) bool {
	return hostfile.WritableOnlyBy(folder, users...) && hostfile.WritableOnlyBy(vm.SettingsPath(folder), users...)
}

// CheckFileFromPeer refuses a file outside a VM's directory that settings from another cluster may not name. They may name media, the
// files in the top directory of a volume, and those that every user of this node can read.
func (s *Server) CheckFileFromPeer(path string) error {
	f := s.files()
	if !filepath.IsAbs(path) {
		return catalog.OutsideVMDirectory.Err()
	}
	file, realPath, err := beneath.Pin(path)
	if errors.Is(err, fs.ErrNotExist) && isMediumPath(f.storage, f.media, filepath.Clean(path)) {
		return nil // it can be uploaded later
	} else if err != nil {
		return err
	}
	defer file.Close()
	if err := beneath.CheckRegular(file); err != nil {
		return err
	}
	if !f.containsRealPath(realPath) {
		return beneath.CheckPublic(file)
	}
	// A directory that cannot be resolved contains nothing.
	storage, _ := filepath.EvalSymlinks(f.storage)
	media := ""
	if f.media != "" {
		media, _ = filepath.EvalSymlinks(f.media)
	}
	if !isMediumPath(storage, media, realPath) {
		return catalog.InOtherVMDirectory.Err()
	}
	return nil
}

// isMediumPath reports whether a clean path is among the media, or in the top directory of a volume.
func isMediumPath(storage, media, path string) bool {
	if !IsBelow(storage, path) {
		return IsBelow(media, path)
	}
	_, inVolume, _ := strings.Cut(strings.TrimPrefix(path, storage+"/"), "/")
	return IsBelow(mediaFolder, inVolume) || !strings.Contains(inVolume, "/")
}
