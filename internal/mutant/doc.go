// Package mutant injects deliberate bugs into the product, so that the simulator can prove that its checks
// detect them. Each bug is next to the correct code, guarded by On. Without the build tag `mutants`, On is
// the constant false and the compiler removes that code.
//
// Code that enforces a safety rule imports this package, and test/sim selects the mutant. Only one mutant is
// active at a time.
package mutant
