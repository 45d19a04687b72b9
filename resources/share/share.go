// Package share exports directories of groups over NFS, with the kernel's server and exportfs(8) from
// Debian's nfs-kernel-server.
//
// It keeps no state: exports outlive clusterd, and are found again in the server's list by their file system
// ID, which has a fixed prefix. The ID depends only on the path, so that clients' file handles are valid on
// every node. clusterd calls it, and so does noded, which removes the exports after a lost lease
// (Server.EndAll).
//
// Caveats: a restart of the NFS server removes all exports that are not in /etc/exports, including these; the
// checks detect that. Files that clients have open or locked keep a file system busy after its export was
// removed; package filesystem makes the server release them.
package share

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"

	"quorate/host/files/beneath"
	"quorate/host/mounts/mounttable"
)

// Server is the NFS server of a node.
type Server struct {
	// Exportfs is the program that changes the exports.
	Exportfs string
	// Control is the kernel's directory of the server (nfsd(7)).
	Control string
	// Address is the address of the server.
	Address string
}

// Local is the server of this node.
func Local() Server {
	return Server{Exportfs: "exportfs", Control: "/proc/fs/nfsd", Address: "127.0.0.1:2049"}
}

// Share is a directory with the clients that may mount it.
type Share struct {
	Server Server
	Path   string
	// Clients have the format of exports(5); there is at least one.
	Clients []string
	// Options have the format of exports(5), without an fsid.
	Options string
	// Disk is the mount point of the group's disk that has Path, or empty. Nothing is exported unless that disk is mounted.
	Disk string
}

// mark is the beginning of the file system IDs of the cluster's exports: "quorate" in ASCII, and a zero.
const mark = "71756f72-6174-6500-"

// fsid is the file system's ID, a UUID for exports(5).
func (s Share) fsid() string {
	sum := sha256.Sum256([]byte(s.Path))
	return fmt.Sprintf("%s%x-%x", mark, sum[:2], sum[2:8])
}

// Start exports the directory, and creates it if it does not exist.
func (s Share) Start(ctx context.Context) error {
	if err := s.Server.checkRunning(); err != nil {
		return err
	}
	path, err := s.resolve(makeDir)
	if err != nil {
		return err
	}
	for _, client := range s.Clients {
		if _, err := s.Server.exportfs(ctx, "-o", s.Options+",fsid="+s.fsid(), export{client: client, path: path}.arg()); err != nil {
			return err
		}
	}
	have, err := s.Server.exports(ctx, s.fsid())
	if err := checkExported(have, path); err != nil { // exportfs takes no descriptor, and follows every link
		return errors.Join(err, s.Stop(ctx))
	}
	if err == nil && len(have) < len(s.Clients) {
		err = fmt.Errorf("there are %d clients, but for the NFS server only %d different ones: name each once", len(s.Clients), len(have))
	}
	return err
}

// Stop removes the export.
func (s Share) Stop(ctx context.Context) error { return s.Server.end(ctx, s.fsid()) }

// Force is the same as Stop.
func (s Share) Force(ctx context.Context) error { return s.Stop(ctx) }

// Check reports whether the directory is exported; an error means that the server does not serve it. A quick
// check sends no request to the server.
func (s Share) Check(ctx context.Context, quick bool) (bool, error) {
	have, err := s.Server.exports(ctx, s.fsid())
	switch {
	case err != nil:
		return true, err
	case len(have) == 0:
		return false, nil
	case len(have) < len(s.Clients):
		return true, fmt.Errorf("it is exported to only %d of %d clients", len(have), len(s.Clients))
	}
	if err := s.Server.checkRunning(); err != nil || quick {
		return true, err
	}
	path, err := s.resolve(beneath.Dir) // the server looks its exports up again from time to time
	if err == nil {
		err = checkExported(have, path)
	}
	if err != nil {
		return true, err
	}
	return true, s.Server.ping(ctx)
}

// EndAll removes all exports of the cluster.
func (s Server) EndAll(ctx context.Context) error { return s.end(ctx, mark) }

// end removes the exports whose file system ID begins with a prefix.
func (s Server) end(ctx context.Context, fsid string) error {
	have, err := s.exports(ctx, fsid)
	errs := []error{err}
	for _, e := range have {
		_, err := s.exportfs(ctx, "-u", e.arg())
		errs = append(errs, err)
	}
	return errors.Join(errs...)
}

// export is an entry of the server's list.
type export struct{ client, path string }

// arg is the export as an argument of exportfs.
func (e export) arg() string {
	if address, length, is := strings.Cut(e.client, "/"); strings.Contains(address, ":") {
		if is {
			length = "/" + length
		}
		return "[" + address + "]" + length + ":" + e.path
	}
	return e.client + ":" + e.path
}

// exports returns the exports whose file system ID begins with a prefix. A node without exportfs has none.
func (s Server) exports(ctx context.Context, fsid string) ([]export, error) {
	if _, err := exec.LookPath(s.Exportfs); err != nil {
		return nil, nil //nolint:nilerr // see above
	}
	out, err := s.exportfs(ctx, "-s") // PATH  CLIENT(OPTION,...)
	if err != nil {
		return nil, err
	}
	var all []export
	for line := range strings.Lines(out) {
		path, rest, _ := strings.Cut(strings.TrimSpace(line), " ")
		client, options, _ := strings.Cut(strings.TrimSpace(rest), "(")
		if strings.Contains(","+options, ",fsid="+fsid) {
			all = append(all, export{client, mounttable.Unescape(path)})
		}
	}
	return all, nil
}

// exportfs runs the program, and returns its output.
func (s Server) exportfs(ctx context.Context, args ...string) (string, error) {
	var said bytes.Buffer
	cmd := exec.CommandContext(ctx, s.Exportfs, args...)
	cmd.Stderr = &said
	out, err := cmd.Output()
	switch {
	case errors.Is(err, exec.ErrNotFound):
		return "", errors.New("exportfs is not installed on this node: install nfs-kernel-server")
	case err != nil:
		return "", fmt.Errorf("exportfs %s: %w: %s", strings.Join(args, " "), err, bytes.TrimSpace(said.Bytes()))
	}
	return string(out), nil
}

// checkRunning returns why the server does not run.
func (s Server) checkRunning() error {
	b, err := os.ReadFile(filepath.Join(s.Control, "threads"))
	if n := string(bytes.TrimSpace(b)); err != nil || n == "0" {
		return errors.New("the NFS server is not running on this node: see `systemctl status nfs-server` (package nfs-kernel-server)")
	}
	return nil
}

// answerLimit is how long the server may take to respond to a null request.
const answerLimit = 10 * time.Second

// ping calls the server's null procedure (RFC 5531 section 8, RFC 8881 section 17.1). The server does not
// respond if all its threads are blocked, for example on a disk. A refused connection means that the server
// is configured to listen elsewhere.
func (s Server) ping(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, answerLimit)
	defer cancel()
	c, err := (&net.Dialer{}).DialContext(ctx, "tcp", s.Address)
	if err != nil {
		return nil //nolint:nilerr // see above
	}
	defer c.Close()
	end, _ := ctx.Deadline()
	const last, id, call, rpc, nfs, version = 1 << 31, 1, 0, 2, 100003, 4
	words := []uint32{id, call, rpc, nfs, version, 0, 0, 0, 0, 0} // procedure 0, without credentials
	ask := binary.BigEndian.AppendUint32(nil, last|uint32(4*len(words)))
	for _, w := range words {
		ask = binary.BigEndian.AppendUint32(ask, w)
	}
	_, err = c.Write(ask)
	if err = errors.Join(err, c.SetDeadline(end)); err == nil {
		_, err = c.Read(make([]byte, 1)) // any response is sufficient
	}
	if err != nil {
		return fmt.Errorf("the NFS server does not respond: %w", err)
	}
	return nil
}
