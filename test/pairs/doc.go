// Package pairs tests every ordered pair of operations on one VM with the real daemons: the second is
// requested while the first is paused midway. It checks the response against the table of operations, and
// then the effects of both and the guest's data.
//
// Run it as root with `make soak SUITE=pairs` and `make soak SUITE=states`. The daemons are built with the tag `holds` (see internal/hold).
package pairs
