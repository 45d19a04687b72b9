// Package docs builds the manual into the program that imports it. It exports nothing: go:embed reaches only a package's own directory,
// so the files are handed to internal/manual.
package docs

import (
	"embed"

	"quorate/internal/manual"
)

//go:embed *.md
var files embed.FS

func init() { manual.Files = files }
