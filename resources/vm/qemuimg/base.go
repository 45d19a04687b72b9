package qemuimg

import (
	"errors"
	"fmt"
	"strings"

	"quorate/host/image/qcow2header"
)

// Base is an image's backing file. An empty path means that there is none.
type Base struct{ Path, Format string }

// ParseBase reads the base image from an image's header (docs/interop/qcow2.txt of QEMU). The
// format is empty if the header does not contain it.
func ParseBase(head []byte) (Base, error) {
	h, err := qcow2header.Parse(head)
	if err != nil {
		return Base{}, err
	}
	if h.HasExternalData() {
		return Base{}, errors.New("its data is in another file: make the disk independent with `qemu-img convert`")
	}
	path, format, err := h.Backing()
	if scheme, _, is := strings.Cut(path, ":"); is && !strings.Contains(scheme, "/") {
		return Base{}, fmt.Errorf("its base image %q is not a file", path)
	}
	return Base{Path: path, Format: format}, err
}
