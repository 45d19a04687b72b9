package mount

import (
	"strings"
	"syscall"

	"github.com/hanwen/go-fuse/v2/fuse"
)

// capabilities is the extended attribute that grants privileges to a program. The kernel queries it before it
// writes to a file. Mounts are nosuid, so the attribute would have no effect.
const capabilities = "security.capability"

// trusted is the namespace of attributes that only the administrator sees (xattr(7)).
const trusted = "trusted."

// isSupportedXattr reports whether extended attributes with this name are stored. Access control lists are
// not stored, because they would not be enforced.
func isSupportedXattr(name string) bool {
	return name != capabilities &&
		(strings.HasPrefix(name, "user.") || strings.HasPrefix(name, trusted) || strings.HasPrefix(name, "security."))
}

// xattrReply copies an attribute value or a list of names to dest for the kernel. If dest is empty, it
// returns only the length.
func xattrReply(dest, b []byte) (uint32, fuse.Status) {
	if len(dest) > 0 && len(b) > len(dest) {
		return 0, fuse.ERANGE
	}
	copy(dest, b)
	return uint32(len(b)), fuse.OK
}

func (f *fileSystem) GetXAttr(_ <-chan struct{}, h *fuse.InHeader, name string, dest []byte) (uint32, fuse.Status) {
	switch {
	case name == capabilities:
		return 0, fuse.ENODATA
	case !isSupportedXattr(name):
		return 0, fuse.Status(syscall.EOPNOTSUPP)
	}
	val, err := f.c.Xattr(h.NodeId, name)
	if err != nil {
		return 0, status(err)
	}
	return xattrReply(dest, val)
}

func (f *fileSystem) ListXAttr(_ <-chan struct{}, h *fuse.InHeader, dest []byte) (uint32, fuse.Status) {
	names, err := f.c.Xattrs(h.NodeId)
	if err != nil {
		return 0, status(err)
	}
	var list []byte
	for _, name := range names {
		if h.Uid == 0 || !strings.HasPrefix(string(name), trusted) {
			list = append(append(list, name...), 0)
		}
	}
	return xattrReply(dest, list)
}

func (f *fileSystem) SetXAttr(_ <-chan struct{}, in *fuse.SetXAttrIn, name string, value []byte) fuse.Status {
	if !isSupportedXattr(name) {
		return fuse.Status(syscall.EOPNOTSUPP)
	}
	return status(f.forRequest(&in.InHeader).SetXattr(in.NodeId, name, value, in.Flags))
}

func (f *fileSystem) RemoveXAttr(_ <-chan struct{}, h *fuse.InHeader, name string) fuse.Status {
	if !isSupportedXattr(name) {
		return fuse.Status(syscall.EOPNOTSUPP)
	}
	return status(f.forRequest(h).RemoveXattr(h.NodeId, name))
}
