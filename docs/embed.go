// Package docs builds the manual into the program that imports it.
package docs

import "embed"

// Pages has a Markdown file for each page, such as howto/vms.md.
//
//go:embed */*.md
var Pages embed.FS
