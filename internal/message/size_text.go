package message

import (
	"fmt"
	"strconv"
	"strings"
)

var binaryUnits = []struct {
	name  string
	bytes float64
}{{"TiB", 1 << 40}, {"GiB", 1 << 30}, {"MiB", 1 << 20}, {"KiB", 1 << 10}}

// SizeText returns bytes in binaryUnits units, as in 1.5 GiB.
func SizeText(n int64) string {
	for _, u := range binaryUnits {
		if float64(n) >= u.bytes {
			return strings.TrimSuffix(strconv.FormatFloat(float64(n)/u.bytes, 'f', 1, 64), ".0") + " " + u.name
		}
	}
	return fmt.Sprintf("%d B", n)
}
