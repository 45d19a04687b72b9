//go:build mutants

package mutant

// Alive is the name of the active mutant, or empty. It must be set only while no product code is running.
var Alive string

// On reports whether the named mutant is active.
func On(name string) bool { return Alive == name }
