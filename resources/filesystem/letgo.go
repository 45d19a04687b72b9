package filesystem

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"time"
)

// nfsServer is the kernel's NFS server, by the directories in which it appears (nfsd(7)).
type nfsServer struct{ control, caches string }

var localServer = nfsServer{control: "/proc/fs/nfsd", caches: "/proc/net/rpc"}

// releaseClients makes the node's NFS server, if any, release its clients' locks and open files on a file
// system. Removing the export is not enough: the file system would stay busy. Before Linux 6.9,
// unlock_filesystem does this only for NFSv3, so a client with a file open over NFSv4 is expired completely.
// It then reconnects, and reopens the files that still exist.
func (s nfsServer) releaseClients(m *mount, now time.Time) {
	writeControlFile(filepath.Join(s.control, "unlock_filesystem"), m.at)
	here := fmt.Appendf(nil, `superblock: "%02x:%02x:`, m.major, m.minor)
	clients, _ := filepath.Glob(filepath.Join(s.control, "clients", "*"))
	for _, c := range clients {
		if has, err := os.ReadFile(filepath.Join(c, "states")); err == nil && bytes.Contains(has, here) {
			writeControlFile(filepath.Join(c, "ctl"), "expire")
		}
	}
	s.forgetExports(now)
}

// forgetExports empties the server's caches, which also keep a file system busy. exportfs has done
// so, but if that happens twice within a second, the kernel delays it by half a minute. So this
// waits until that second is over.
func (s nfsServer) forgetExports(now time.Time) {
	flush := filepath.Join(s.caches, "nfsd.fh", "flush")
	b, _ := os.ReadFile(flush)
	if last, err := strconv.ParseInt(string(bytes.TrimSpace(b)), 10, 64); err == nil && last < now.Unix()-1 {
		writeControlFile(flush, fmt.Sprint(now.Unix()))
	}
}

// writeControlFile writes a line to a kernel control file. Errors are ignored: the next umount shows whether
// it helped.
func writeControlFile(path, line string) {
	if f, err := os.OpenFile(path, os.O_WRONLY, 0); err == nil {
		_, _ = f.WriteString(line + "\n")
		_ = f.Close()
	}
}
