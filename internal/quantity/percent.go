package quantity

import (
	"fmt"
	"regexp"
	"strconv"
)

var percentForm = regexp.MustCompile(`^\+?([0-9]+) ?%?$`)

// Percent parses a whole percentage, as in 80, 80% or 80 %.
func Percent(text string) (uint32, error) {
	clean, err := normalize(text)
	if err != nil {
		return 0, err
	}
	m := percentForm.FindStringSubmatch(clean)
	if m == nil {
		return 0, fmt.Errorf("%s is not a percentage: write a whole number, as in 80%%", quoteInput(text))
	}
	n, err := strconv.ParseUint(m[1], 10, 32)
	if err != nil {
		return 0, fmt.Errorf("%s is too large for a percentage: write it as in 80%%", quoteInput(text))
	}
	return uint32(n), nil
}
