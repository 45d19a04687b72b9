// Package mount presents a cluster shared volume as a file system through FUSE.
//
// It owns the mount and the open handles, and converts each kernel request to one call of Volume, which
// csv/client implements. noded calls it. It has no cache: files are opened with direct I/O and attributes
// expire immediately, so that no node ever returns data that another node has overwritten. FUSE node IDs are
// inode numbers, and I/O is served by node ID, so that a process that takes over the mount needs no handle
// table for I/O. Handles only add the list of lock owners to release.
//
// Not supported: mmap with MAP_SHARED (returns ENODEV; a private mapping shows the data written before it was
// created), access control lists and file capabilities (EOPNOTSUPP), O_TMPFILE (EOPNOTSUPP).
//
// Caveats:
//   - A killed process that has files open on the mount exits only once its requests have completed, so noded
//     first kills the process and then aborts the client.
//   - Closing a file sends no unlock for OFD locks: they are released by RELEASE.
//   - The process that serves a mount must not use files on that mount.
//   - A process that takes over may receive requests that its predecessor had executed but not responded to.
//     Changes are therefore identified by the kernel's request number (Options.From), and handles are
//     recorded before the kernel gets them (Keep). Only an overwrite may be executed twice: until it is
//     acknowledged, it may take effect at any time.
package mount
