package qemuimg

import (
	"fmt"
	"regexp"

	"quorate/host/image"
)

// unsupported matches the errors of a qemu-img that was built without a format, or without zstd for qcow2
// (bdrv_open_inherit and bdrv_open_common in block.c, validate_compression_type in block/qcow2.c).
var unsupported = regexp.MustCompile(`Unknown driver '\w+'|Driver '\w+' is not whitelisted|unknown compression type`)

// explainUnsupported adds the remedy to an error that is caused by the build of qemu-img, not by the image.
func explainUnsupported(err error) error {
	if !unsupported.MatchString(err.Error()) {
		return err
	}
	return fmt.Errorf("%w: this node's QEMU was built without its format or its compression: "+
		"convert it on another computer with `qemu-img convert -O qcow2 IMAGE NEW.qcow2` (%w)", image.ErrUnfit, err)
}
