// Package manual has the pages of the manual in a program that imports quorate/docs.
package manual

import "embed"

// Files has a Markdown file for each page, such as howto/vms.md.
var Files embed.FS
