// Package sizetext writes a size for people. It is pure, and lies below package message, on which the parsers of sizes depend.
package sizetext

import (
	"fmt"
	"strconv"
	"strings"
)

var binary = []struct {
	name  string
	bytes float64
}{{"TiB", 1 << 40}, {"GiB", 1 << 30}, {"MiB", 1 << 20}, {"KiB", 1 << 10}}

// Of returns bytes in binary units, as in 1.5 GiB.
func Of(n int64) string {
	for _, u := range binary {
		if float64(n) >= u.bytes {
			return strings.TrimSuffix(strconv.FormatFloat(float64(n)/u.bytes, 'f', 1, 64), ".0") + " " + u.name
		}
	}
	return fmt.Sprintf("%d B", n)
}
