package sim

import "testing"

// TestPartialLosses checks that, while one component is lost and each node fails in turn, everything that
// does not need the component recovers in time, and that the rest recovers once it is back.
func TestPartialLosses(t *testing.T) {
	for _, part := range Parts() {
		t.Run(part, func(t *testing.T) {
			checkSeeds(t, Options{Part: part}, 3, "partial losses, settled states, node failures and VM starts", func(all Done) bool {
				return all.Partial > 0 && all.Settled > 0 && all.NodesDown > 0 && all.Starts > 0
			})
		})
	}
}
