package csv

// Written is a client's write to a file that its coordinator may not have recorded: N blocks from
// block File on, which are at block Phys of the volume and had not been written before, and the new
// length of the file.
type Written struct {
	Ino, File, Phys uint64
	// N is 0 if only the file size changed.
	N uint32
	// Size is the new file size in bytes, or 0 if the file did not grow.
	Size int64
	// Mtime is in nanoseconds since 1970.
	Mtime int64
}
