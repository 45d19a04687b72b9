// Package test holds the repository-wide checks: import directions, the purity of decision logic, and package
// docs. Its subdirectories hold the lab, its guest and the end-to-end tests. The product imports none of
// them.
package test
