// Package nfsshare mounts the NFS export of a backup target or of a source of VMs, which is given as nfs://SERVER/PATH.
//
// clusterd calls it before it uses protection/store. A target needs NFSv4, which needs no helper programs
// and has the locks that the store needs.
//
// Caveats: a target's mount is hard, so any access blocks while the server is unreachable. Its state is therefore
// read from the mount table, never from the directory.
package nfsshare

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"net/url"
	"os"
	"path"
	"strings"
	"sync"

	"quorate/host/mounts/mounttable"

	"golang.org/x/sys/unix"
)

// Share is an export of an NFS server.
type Share struct{ Host, Port, Path string }

// usualPort is the default NFS port (RFC 7530, 3.1).
const usualPort = "2049"

// Parse parses nfs://SERVER[:PORT]/PATH. It also accepts the fstab-like nfs://SERVER:/PATH.
func Parse(text string) (Share, error) {
	u, err := url.Parse(strings.TrimSpace(text))
	if err != nil || u.Scheme != "nfs" || u.Hostname() == "" || u.User != nil || strings.ContainsAny(text, "?#") ||
		strings.ContainsRune(u.Path, 0) {
		return Share{}, fmt.Errorf("%q is not the address of a share: write it as nfs://SERVER/PATH, with %%25 for a percent sign", text)
	}
	return Share{strings.ToLower(u.Hostname()), cmp.Or(u.Port(), usualPort), path.Clean("/" + u.Path)}, nil
}

// source returns the share's name in the mount table.
func (s Share) source() string {
	if strings.Contains(s.Host, ":") {
		return "[" + s.Host + "]:" + s.Path
	}
	return s.Host + ":" + s.Path
}

// String returns the format that Parse reads.
func (s Share) String() string {
	return (&url.URL{Scheme: "nfs", Host: strings.TrimSuffix(net.JoinHostPort(s.Host, s.Port), ":"+usualPort), Path: s.Path}).String()
}

// mounting holds the directories with a mount call in progress, which may outlast ctx by far.
var mounting sync.Map

// Mount mounts the share on a directory, unless it is already mounted there. The path must be clean, absolute
// and without symlinks; the directory is created. The mount outlives this process.
func (s Share) Mount(ctx context.Context, folder string) error {
	if source, err := mounttable.SourceAt(folder); err != nil || source == s.source() {
		return err
	} else if source != "" {
		return fmt.Errorf("cannot mount %s, because %s is mounted on %s: unmount that", s, source, folder)
	}
	server, own, err := s.addresses(ctx)
	if err != nil {
		return err
	}
	if _, busy := mounting.LoadOrStore(folder, true); busy {
		return fmt.Errorf("%s is still being mounted: check its server", s)
	}
	done := make(chan error, 1)
	go func() {
		err := s.mount(folder, server, own, "hard", 0)
		mounting.Delete(folder)
		done <- err
	}()
	select {
	case err = <-done:
	case <-ctx.Done():
		err = context.Cause(ctx)
	}
	if err != nil {
		return fmt.Errorf("cannot mount %s: %w", s, err)
	}
	return nil
}

// MountReadOnly mounts the share on a directory that only the caller uses. It may block in the kernel beyond the end of ctx. Reads
// fail when the server has been silent for about a minute. It falls back to NFSv3, which VMware's datastores usually have.
func (s Share) MountReadOnly(ctx context.Context, folder string) error {
	const recovery = "soft,timeo=150,retrans=2,nosharecache" // timeo is in tenths of a second: nfs(5)
	server, own, err := s.addresses(ctx)
	if err != nil {
		return err
	}
	if err = s.mount(folder, server, own, recovery, unix.MS_RDONLY); err == nil {
		return nil
	}
	// Locks of NFSv3 would need rpc.statd on this node.
	options := fmt.Sprintf("vers=3,nolock,%s,proto=%s,port=%s,addr=%s", recovery, protocolFor(server), s.Port, server)
	if older := unix.Mount(s.source(), folder, "nfs", unix.MS_RDONLY|noPrograms, options); older != nil {
		return fmt.Errorf("%w; NFS version 3 fails too: %w", err, older)
	}
	return nil
}

// addresses returns the address of the server and this node's own. It fails sooner and more clearly than the kernel.
func (s Share) addresses(ctx context.Context) (server, own net.IP, err error) {
	conn, err := new(net.Dialer).DialContext(ctx, "tcp", net.JoinHostPort(s.Host, s.Port))
	if err != nil {
		return nil, nil, fmt.Errorf("cannot reach the server of %s: %w", s, err)
	}
	defer conn.Close()
	return conn.RemoteAddr().(*net.TCPAddr).IP, conn.LocalAddr().(*net.TCPAddr).IP, nil
}

func protocolFor(server net.IP) string {
	if server.To4() == nil {
		return "tcp6"
	}
	return "tcp"
}

const noPrograms = unix.MS_NOSUID | unix.MS_NODEV | unix.MS_NOEXEC

func (s Share) mount(folder string, server, own net.IP, recovery string, flags uintptr) error {
	if source, err := mounttable.SourceAt(folder); err != nil || source == s.source() { // a call that has just returned may have mounted it
		return err
	}
	if err := os.MkdirAll(folder, 0o700); err != nil {
		return err
	}
	protocol := protocolFor(server)
	var err error
	for _, version := range []string{"4.2", "4.1", "4.0"} {
		options := fmt.Sprintf("vers=%s,%s,proto=%s,port=%s,addr=%s,clientaddr=%s", version, recovery, protocol, s.Port, server, own) // nfs(5)
		if err = unix.Mount(s.source(), folder, "nfs", flags|noPrograms, options); !errors.Is(err, unix.EPROTONOSUPPORT) {
			break
		}
	}
	switch {
	case errors.Is(err, unix.EPROTONOSUPPORT):
		return fmt.Errorf("its server does not offer NFS version 4: switch that on: %w", err)
	case errors.Is(err, unix.ENOENT), errors.Is(err, unix.EACCES):
		return fmt.Errorf("its server does not export that path to %s: %w", own, err)
	case errors.Is(err, unix.ENODEV):
		return fmt.Errorf("this node's kernel has no client of NFS: %w", err)
	}
	return err
}

// Unmount detaches the share from a directory, even if its server is unreachable. It does nothing if no share
// is mounted.
func Unmount(folder string) error {
	if source, err := mounttable.SourceAt(folder); err != nil || source == "" {
		return err
	}
	return os.NewSyscallError("unmount "+folder, unix.Unmount(folder, unix.MNT_DETACH))
}
