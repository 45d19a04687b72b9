//go:build mutants

package main

import (
	"flag"

	"quorate/internal/mutant"
)

// The build tag `mutants` enables bugs injected into the product; see test/sim.
func init() {
	flag.StringVar(&mutant.Alive, "mutant", "", "name of the bug to inject")
}
