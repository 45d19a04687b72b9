package quantity

import (
	"errors"
	"math"
	"regexp"
	"strings"
	"time"

	"quorate/internal/catalog"
)

var (
	timeForm = regexp.MustCompile(`^\+?(?:` + numeral + ` ?\pL+ ?)+$`)
	timePart = regexp.MustCompile(`(` + numeral + `) ?(\pL+)`)
	// pointed matches a number with at most one dot, which is a decimal point: durations have no thousands
	// separators, and time.Duration prints values such as 1.234s.
	pointed = regexp.MustCompile(`^(?:[0-9]+\.?[0-9]*|\.[0-9]+)$`)
	bare    = regexp.MustCompile(`^[0-9]+$`)
)

// timeUnits maps lowercase unit names to a unit of time.ParseDuration and a multiplier.
var timeUnits = func() map[string]timeUnit {
	units := map[string]timeUnit{}
	for names, u := range map[string]timeUnit{
		"ns нс":      {"ns", 1},
		"us μs мкс":  {"us", 1},
		"ms msec мс": {"ms", 1},
		"s sec secs second seconds с сек секунда секунды секунд": {"s", 1},
		"m min mins minute minutes м мин минута минуты минут":    {"m", 1},
		"h hr hrs hour hours ч час часа часов":                   {"h", 1},
		"d day days д дн день дня дней сут":                      {"h", 24},
		"w wk week weeks н нед неделя недели недель":             {"h", 7 * 24},
	} {
		for name := range strings.FieldsSeq(names) {
			units[name] = u
		}
	}
	return units
}()

type timeUnit struct {
	name string
	many time.Duration
}

// Time parses a duration such as 90s, 30 min, 1h30m, 1.5h, 2 days or 1w. Every value except 0 needs a unit.
// It accepts the output of time.Duration.String.
func Time(text string) (time.Duration, error) {
	clean, err := normalize(text)
	if err != nil {
		return 0, err
	}
	no := catalog.NotADuration.Err(shortened(text))
	switch {
	case strings.Trim(clean, "0") == "" && clean != "":
		return 0, nil
	case bare.MatchString(clean):
		return 0, catalog.DurationWithoutUnit.Err(shortened(text), clean)
	case !timeForm.MatchString(clean):
		return 0, no
	}
	var sum time.Duration
	for _, part := range timePart.FindAllStringSubmatch(clean, -1) {
		unit, known := timeUnits[strings.ToLower(part[2])]
		value := part[1]
		if !pointed.MatchString(value) {
			value, err = number(value)
		}
		if two, ok := errors.AsType[*ambiguousError](err); ok {
			return 0, catalog.NumberAmbiguous.Err(shortened(text), two.fraction+part[2], two.whole+part[2])
		}
		d, bad := time.ParseDuration(value + unit.name)
		switch {
		case err != nil || !known || strings.ContainsAny(value, "eE"):
			return 0, no
		case bad != nil || d > (math.MaxInt64-sum)/unit.many:
			return 0, catalog.DurationImpossible.Err(shortened(text))
		}
		sum += d * unit.many
	}
	return sum, nil
}
