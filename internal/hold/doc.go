// Package hold lets a test pause an operation midway, so that it can start another operation concurrently.
//
// Operations call At after they have begun and before they commit their result. Without the build tag
// `holds`, At does nothing and the compiler removes it. test/pairs builds the daemons with the tag.
package hold
