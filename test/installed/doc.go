// Package installed checks the packages that `make package` builds: their contents, their dependencies, and
// that their settings and man pages are complete.
//
// It has only tests, which build the packages first.
package installed
