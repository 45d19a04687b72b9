// Package qcow2header parses the header of a qcow2 image (docs/interop/qcow2.txt of QEMU, "Header" and "Header
// extensions"). It does no I/O. A guest may have written the header, so no field is trusted.
package qcow2header

import (
	"bytes"
	"encoding/binary"
	"errors"
)

// Constants of the format.
const (
	// Magic is the first four bytes of every image.
	Magic = "QFI\xfb"
	// Length is the minimum length of a version 3 header, in bytes.
	Length = 104
	// BackingFormatExtension is the type of the header extension that names the format of the backing file.
	BackingFormatExtension = 0xe2792aca

	version2Length  = 72
	externalDataBit = 1 << 2
)

// Errors of Parse and Backing.
var (
	ErrNotQcow2 = errors.New("it is not a qcow2 image")
	ErrDamaged  = errors.New("its header is damaged")
)

// Header has the fields of a header. Offsets and lengths are in bytes. In a qcow image (version 1), only Version,
// BackingOffset, BackingLength and Size are valid.
type Header struct {
	Version       uint32
	BackingOffset uint64 // of the backing file's name; 0 if there is none
	BackingLength uint32
	ClusterBits   uint32
	Size          uint64 // of the virtual disk
	Encryption    uint32
	L1Entries     uint32
	L1Offset      uint64

	RefcountTableOffset   uint64
	RefcountTableClusters uint32
	Snapshots             uint32

	// IncompatibleFeatures and RefcountOrder are 0 before version 3.
	IncompatibleFeatures uint64
	RefcountOrder        uint32

	head       []byte
	extensions uint64 // offset of the first header extension
}

// HasMagic reports whether a file that begins with head is a qcow or qcow2 image.
func HasMagic(head []byte) bool { return bytes.HasPrefix(head, []byte(Magic)) }

// Parse parses the first bytes of an image, which must be at least Length.
func Parse(head []byte) (Header, error) {
	if len(head) < Length || !HasMagic(head) {
		return Header{}, ErrNotQcow2
	}
	be := binary.BigEndian
	h := Header{
		Version: be.Uint32(head[4:]), BackingOffset: be.Uint64(head[8:]), BackingLength: be.Uint32(head[16:]),
		ClusterBits: be.Uint32(head[20:]), Size: be.Uint64(head[24:]), Encryption: be.Uint32(head[32:]),
		L1Entries: be.Uint32(head[36:]), L1Offset: be.Uint64(head[40:]),
		RefcountTableOffset: be.Uint64(head[48:]), RefcountTableClusters: be.Uint32(head[56:]), Snapshots: be.Uint32(head[60:]),
		head: head, extensions: version2Length,
	}
	if h.Version >= 3 {
		h.IncompatibleFeatures = be.Uint64(head[72:])
		h.RefcountOrder = be.Uint32(head[96:])
		h.extensions = uint64(be.Uint32(head[100:]))
	}
	return h, nil
}

// HasExternalData reports whether the guest's data is stored in another file.
func (h Header) HasExternalData() bool { return h.IncompatibleFeatures&externalDataBit != 0 }

// Backing returns the name and the format of the backing file. Each is empty if the header does not have it.
// The name must be within the bytes that were given to Parse.
func (h Header) Backing() (name, format string, err error) {
	size := uint64(len(h.head))
	if h.BackingOffset == 0 {
		return "", "", nil
	}
	if h.BackingOffset > size || uint64(h.BackingLength) > size-h.BackingOffset {
		return "", "", ErrDamaged
	}
	for at := h.extensions; at+8 <= size; {
		kind, length := binary.BigEndian.Uint32(h.head[at:]), uint64(binary.BigEndian.Uint32(h.head[at+4:]))
		if kind == 0 || length > size-at-8 {
			break
		}
		if kind == BackingFormatExtension {
			format = string(h.head[at+8:][:length])
		}
		at += 8 + (length+7)/8*8 // extensions are padded to a multiple of 8 bytes
	}
	return string(h.head[h.BackingOffset:][:h.BackingLength]), format, nil
}
