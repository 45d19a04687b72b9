// Package hold lets a test keep an operation in its middle, so that another one can be started meanwhile.
//
// Operations call At where they have begun and not yet committed their result. Without the build tag `holds`, At does nothing and the
// compiler removes it. test/pairs builds the daemons with the tag.
package hold
