// Package pairs tests every ordered pair of operations on one VM with the real daemons: the second is asked for while the first is
// held in its middle. It checks the answer against the table of operations, and then the effects of both and the guest's data.
//
// It runs with `make test-pairs`, as root. The daemons are built with the tag `holds` (see internal/hold).
package pairs
