package media

import (
	"io"

	"quorate/host/image"
)

// Kinds of media besides the names of image formats.
const (
	KindISO   = string(image.ISO)
	KindQcow2 = "qcow2"
	KindRaw   = string(image.Raw) // anything else: a raw disk
	KindEmpty = string(image.Empty)
)

// KindOf detects the kind of a file from its contents.
func KindOf(f io.ReaderAt, size int64) (string, error) {
	kind, err := image.Of(f, size)
	return string(kind), err
}
