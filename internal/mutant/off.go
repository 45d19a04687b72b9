//go:build !mutants

package mutant

// On reports whether the named mutant is active.
func On(string) bool { return false }
