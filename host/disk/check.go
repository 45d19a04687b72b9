package disk

import "fmt"

// CheckRange checks whether n bytes at off are whole blocks within the device. Every Device calls
// it first; its error names the device and the problem.
func CheckRange(info Info, off int64, n int) error {
	bs := int64(info.BlockSize)
	switch {
	case bs <= 0:
		return fmt.Errorf("%s: the device reports a block size of %d bytes, so nothing can be read or written", info.URL, bs)
	case off < 0 || off%bs != 0 || int64(n)%bs != 0:
		return fmt.Errorf("%s: %d bytes at %d are not whole blocks of %d bytes", info.URL, n, off, bs)
	case int64(n) > info.Size || off > info.Size-int64(n):
		return fmt.Errorf("%s: %d bytes at %d are beyond the device's end at %d", info.URL, n, off, info.Size)
	}
	return nil
}
