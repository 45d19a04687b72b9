// Package stage is the harness for scenarios and end-to-end tests: a lab with a real cluster, a VM that
// writes numbers and reports which were acknowledged, fault injection, and a readable progress log.
//
// test/e2e, test/scenarios and test/year use it. It accesses the product only through its command line.
//
// It needs root and the lab's prerequisites. Without them, Main skips a package's tests and prints the
// reason.
package stage
