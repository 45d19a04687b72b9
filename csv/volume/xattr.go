package volume

import (
	"fmt"
	"strings"
	"syscall"
)

// Limits of extended attributes (xattr(7)).
const (
	// MaxXattr is the maximum length of a value, in bytes. Three such values fit in a leaf.
	MaxXattr = 16 << 10
	// maxXattrs limits the total size of an inode's attributes, in bytes. Each attribute counts as its name
	// and value plus xattrCost, so that all names fit in one listxattr(2) result.
	maxXattrs = 64 << 10
	xattrCost = 32
)

// Flags of SetXattr, as setxattr(2) has them.
const (
	XattrCreate  = 1 // fail if the attribute exists
	XattrReplace = 2 // fail if the attribute does not exist
)

func xattrKey(ino uint64, name string) string { return key(prefixXattr, ino) + name }

func checkXattr(name string, value []byte, flags uint32) error {
	switch {
	case len(name) > MaxName || len(value) > MaxXattr:
		return fmt.Errorf("attribute with a name of %d bytes and a value of %d; the limits are %d and %d: %w",
			len(name), len(value), MaxName, MaxXattr, syscall.ERANGE)
	case name == "" || strings.ContainsRune(name, 0) || flags&^(XattrCreate|XattrReplace) != 0:
		return fmt.Errorf("attribute %q with flags %#x: %w", name, flags, syscall.EINVAL)
	}
	return nil
}

// xattrs calls fn with each attribute of an inode, in the order of their names.
func (v *Volume) xattrs(ino uint64, fn func(name, value []byte) bool) {
	prefix := key(prefixXattr, ino)
	v.tree.scan(prefix, func(k, val []byte) bool {
		return len(k) >= len(prefix) && string(k[:len(prefix)]) == prefix && fn(k[len(prefix):], val)
	})
}

// HasXattrs reports whether an inode has extended attributes.
func (v *Volume) HasXattrs(ino uint64) (has bool) {
	v.xattrs(ino, func(_, _ []byte) bool {
		has = true
		return false
	})
	return has
}

// Xattrs lists the names of an inode's extended attributes, in the order of their bytes.
func (v *Volume) Xattrs(ino uint64) (names []string, err error) {
	if _, err := v.Stat(ino); err != nil {
		return nil, err
	}
	v.xattrs(ino, func(name, _ []byte) bool {
		names = append(names, string(name))
		return true
	})
	return names, nil
}

// Xattr returns the value of an extended attribute, or ENODATA. The caller must not modify the value.
func (v *Volume) Xattr(ino uint64, name string) ([]byte, error) {
	if _, err := v.Stat(ino); err != nil {
		return nil, err
	}
	val, ok := v.tree.get(xattrKey(ino, name))
	if !ok {
		return nil, noXattr(ino, name)
	}
	return val, nil
}

func noXattr(ino uint64, name string) error {
	return fmt.Errorf("inode %d has no attribute %q: %w", ino, name, syscall.ENODATA)
}

// SetXattr sets an extended attribute. It returns EEXIST or ENODATA depending on the flags, ERANGE if the
// name or value is too long, and ENOSPC if the inode or the volume has no space for the attribute.
func (v *Volume) SetXattr(ino uint64, name string, value []byte, flags uint32, now int64) (Inode, error) {
	if err := checkXattr(name, value, flags); err != nil {
		return Inode{}, err
	}
	i, err := v.Stat(ino)
	if err != nil {
		return Inode{}, err
	}
	total, exists := xattrCost+len(name)+len(value), false
	v.xattrs(ino, func(n, val []byte) bool {
		if string(n) == name {
			exists = true
		} else {
			total += xattrCost + len(n) + len(val)
		}
		return true
	})
	switch {
	case exists && flags&XattrCreate != 0:
		return Inode{}, fmt.Errorf("attribute %q of inode %d: %w", name, ino, syscall.EEXIST)
	case !exists && flags&XattrReplace != 0:
		return Inode{}, noXattr(ino, name)
	case total > maxXattrs:
		return Inode{}, fmt.Errorf("attributes of %d bytes for inode %d; the limit is %d: %w", total, ino, maxXattrs, syscall.ENOSPC)
	}
	if err := v.checkMetadataSpace(); err != nil {
		return Inode{}, err
	}
	defer v.endOp()
	v.put(xattrKey(ino, name), value)
	i.Ctime = now
	v.putInode(i)
	return i, nil
}

// RemoveXattr removes an extended attribute. It returns ENODATA if the attribute does not exist.
func (v *Volume) RemoveXattr(ino uint64, name string, now int64) (Inode, error) {
	i, err := v.Stat(ino)
	if err != nil {
		return Inode{}, err
	}
	if _, err := v.Xattr(ino, name); err != nil {
		return Inode{}, err
	}
	defer v.endOp()
	v.del(xattrKey(ino, name))
	i.Ctime = now
	v.putInode(i)
	return i, nil
}

// dropXattrs removes all extended attributes of an inode that is about to be removed.
func (v *Volume) dropXattrs(ino uint64) {
	var names []string
	v.xattrs(ino, func(name, _ []byte) bool {
		names = append(names, string(name))
		return true
	})
	for _, name := range names {
		v.del(xattrKey(ino, name))
	}
}
