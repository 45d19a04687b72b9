package cluster_test

import (
	"testing"

	"quorate/test/bench/balance"
)

// BenchmarkBalance measures a full rebalance of 64 nodes with 8,000 VMs.
func BenchmarkBalance(b *testing.B) { balance.Rebalance(b) }
