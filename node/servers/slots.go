package servers

import (
	"connectrpc.com/connect"

	"quorate/internal/catalog"
)

// maxValidations limits the concurrent validations on a node. Each one queries every server several times,
// and leases and elections need the CPUs first. Two validations would also mistake each other's reservations
// for SAN faults.
const maxValidations = 1

// slots limits how many validations run concurrently.
type slots chan struct{}

// take takes a slot, or fails immediately if none is free. release returns the slot.
func (s slots) take() (release func(), err error) {
	select {
	case s <- struct{}{}:
		return func() { <-s }, nil
	default:
		return nil, connect.NewError(connect.CodeResourceExhausted,
			catalog.ValidationInProgress.Err(cap(s)))
	}
}
