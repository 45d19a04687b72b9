package quantity

import (
	"regexp"
	"strconv"

	"quorate/internal/catalog"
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
		return 0, catalog.NotAPercentage.Err(shortened(text))
	}
	n, err := strconv.ParseUint(m[1], 10, 32)
	if err != nil {
		return 0, catalog.PercentageTooLarge.Err(shortened(text))
	}
	return uint32(n), nil
}
