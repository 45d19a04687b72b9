package quantity

import (
	"regexp"
	"strings"

	"quorate/internal/catalog"
)

var (
	perSecond = regexp.MustCompile(`(?i)(?: ?/ ?(?:s|sec|с|сек)|ps)$`)
	bitUnit   = regexp.MustCompile(`^([kmgtp]?i?)bits?$`)
	// lowercaseUnit matches all-lowercase units, whose b may mean bits or bytes.
	lowercaseUnit = regexp.MustCompile(`^[kmgtp]i?b$`)
)

// Rate parses a bandwidth such as 100MiB, 100 MB/s, 1Gbit/s or 1 Gbps, and returns bytes per second. Text
// that names neither seconds nor bits is parsed like a Size.
func Rate(text string) (int64, error) {
	clean, err := normalize(text)
	if err != nil {
		return 0, err
	}
	amount := perSecond.ReplaceAllString(clean, "")
	return parseAmount(text, amount, catalog.ExamplesOfRates.With(), plainRate, func(unit string) (float64, error) {
		if amount != clean {
			if lowercaseUnit.MatchString(unit) {
				prefix := strings.ToUpper(unit[:1]) + unit[1:len(unit)-1]
				return 0, catalog.BitsOrBytes.Err(shortened(text), prefix)
			}
			if len(unit) > 1 && strings.HasSuffix(unit, "b") {
				unit += "it"
			}
		}
		if bits := bitUnit.FindStringSubmatch(strings.ToLower(unit)); bits != nil {
			bytes, err := bytesOf(bits[1]+"b", Disk)
			return bytes / 8, err
		}
		return bytesOf(unit, Disk)
	})
}
