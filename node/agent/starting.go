package agent

import (
	"context"
	"slices"
	"sync"

	"quorate/internal/catalog"
	"quorate/internal/mutant"
)

// starts tracks the VMs and resources that are being started.
type starts struct {
	mu   sync.Mutex
	all  []*start
	none chan struct{} // closed when the last start ends; nil unless a caller is waiting
}

type start struct {
	nodeEpoch uint64 // the epoch that authorized the start
	cancel    func()
}

// begin registers a start until end is called.
func (s *starts) begin(nodeEpoch uint64, cancel func()) (end func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	one := &start{nodeEpoch, cancel}
	s.all = append(s.all, one)
	return func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.all = slices.DeleteFunc(s.all, func(other *start) bool { return other == one })
		if len(s.all) == 0 && s.none != nil {
			close(s.none)
			s.none = nil
		}
	}
}

// cancelBefore cancels the starts from earlier epochs of the node. A start can hang for longer than any
// caller waits. In the new epoch it would regain access to its volume, and run a VM that by then belongs to
// another node.
func (s *starts) cancelBefore(nodeEpoch uint64) {
	s.mu.Lock()
	all := slices.Clone(s.all)
	s.mu.Unlock()
	for _, one := range all {
		if one.nodeEpoch < nodeEpoch && !mutant.On("epoch ignored") && !mutant.On("hung start goes on") {
			one.cancel()
		}
	}
}

// wait blocks until no start is in progress. until is the function that waits for a channel.
func (s *starts) wait(ctx context.Context, until func(context.Context, <-chan struct{}) error) error {
	s.mu.Lock()
	if len(s.all) == 0 || mutant.On("epoch ignored") {
		s.mu.Unlock()
		return nil
	}
	if s.none == nil {
		s.none = make(chan struct{})
	}
	none := s.none
	s.mu.Unlock()
	if err := until(ctx, none); err != nil {
		return catalog.VMStillStarting.Err(err)
	}
	return nil
}
