package qemuimg

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"strings"
)

// Base is the image on which another one is based. Without a path there is none.
type Base struct{ Path, Format string }

// ParseBase reads the base image from an image's header (docs/interop/qcow2.txt of QEMU). The
// format is empty if the header does not contain it.
func ParseBase(head []byte) (Base, error) {
	const v3 = 104 // minimum size of a header of version 3, in bytes
	if len(head) < v3 || !bytes.HasPrefix(head, []byte("QFI\xfb")) {
		return Base{}, errors.New("it is not a qcow2 image")
	}
	number := func(at int) int { return int(binary.BigEndian.Uint32(head[at:])) }
	extension := 72
	if number(4) >= 3 {
		extension = number(100)
		if head[79]&4 != 0 {
			return Base{}, errors.New("its data is in another file: make the disk independent with `qemu-img convert`")
		}
	}
	at, size := binary.BigEndian.Uint64(head[8:]), uint64(number(16))
	if at == 0 {
		return Base{}, nil
	}
	if at > uint64(len(head)) || size > uint64(len(head))-at {
		return Base{}, errors.New("its header is damaged")
	}
	base := Base{Path: string(head[at : at+size])}
	if scheme, _, is := strings.Cut(base.Path, ":"); is && !strings.Contains(scheme, "/") {
		return Base{}, fmt.Errorf("its base image %q is not a file", base.Path)
	}
	const formatOfBase = 0xE2792ACA
	for extension >= 0 && extension+8 <= len(head) {
		kind, n := number(extension), number(extension+4)
		if kind == 0 || n > len(head)-extension-8 {
			break
		}
		if kind == formatOfBase {
			base.Format = string(head[extension+8 : extension+8+n])
		}
		extension += 8 + (n+7)/8*8
	}
	return base, nil
}
