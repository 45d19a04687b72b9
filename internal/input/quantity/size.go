package quantity

import (
	"errors"
	"math"
	"math/big"
	"regexp"
	"strings"

	"quorate/internal/catalog"
	"quorate/internal/message"
)

// Kind says what a size measures, which determines the meaning of a unit such as GB.
type Kind int

// The kinds of sizes. A 40 GB disk has 40,000,000,000 bytes, as disk vendors count. Memory units are always
// powers of two.
const (
	Disk Kind = iota
	Memory
)

// plainBytes is the smallest number that is accepted without a unit, as bytes. Users who omit the unit from a
// smaller number mean megabytes or gigabytes.
const plainBytes = 1 << 20

// plainRate is the equivalent of plainBytes for rates, in bytes per second.
const plainRate = 64 << 10

var (
	sizeForm = regexp.MustCompile(`^\+?(` + numeral + `) ?(\pL*)$`)
	sizeUnit = regexp.MustCompile(`^([kmgtp]?)(i?)(b|bytes?|o|octets?)?$`)
	// latin transliterates the Cyrillic letters of units. It also maps the look-alikes that users type with a
	// Cyrillic keyboard layout.
	latin = strings.NewReplacer("байт", "b", "Байт", "b", "бит", "bit",
		"К", "K", "М", "M", "Г", "G", "Т", "T", "П", "P", "И", "i", "І", "i", "Б", "B", "В", "B",
		"к", "k", "м", "m", "г", "g", "т", "t", "п", "p", "и", "i", "і", "i", "б", "b", "в", "b")
)

// Size parses a size such as 40GB, 1.5 GiB, 512M or 40 ГБ, and returns bytes. K, M, G, T and P alone are
// powers of 1024. A number without a unit is in bytes, if it is large enough.
func Size(text string, kind Kind) (int64, error) {
	clean, err := normalize(text)
	if err != nil {
		return 0, err
	}
	return parseAmount(text, clean, catalog.ExamplesOfSizes.With(), plainBytes,
		func(unit string) (float64, error) { return bytesOf(unit, kind) })
}

// parseAmount parses clean, the normalized form of text. least is the smallest number that is accepted
// without a unit, and bytes returns the size of a unit.
func parseAmount(text, clean string, as message.Text, least int64, bytes func(unit string) (float64, error)) (int64, error) {
	no := catalog.NotASize.Err(shortened(text), as)
	m := sizeForm.FindStringSubmatch(latin.Replace(clean))
	if m == nil {
		return 0, no
	}
	unit := m[2]
	factor, err := bytes(unit)
	if errors.Is(err, errNoUnit) {
		return 0, no
	} else if err != nil {
		return 0, err
	}
	value, err := number(m[1])
	if two, ok := errors.AsType[*ambiguousError](err); ok {
		return 0, catalog.NumberAmbiguous.Err(shortened(text), two.fraction+unit, two.whole+unit)
	}
	r, ok := new(big.Rat).SetString(value)
	if err != nil || !ok {
		return 0, no
	}
	r.Mul(r, new(big.Rat).SetFloat64(factor))
	switch {
	case r.Cmp(big.NewRat(math.MaxInt64, 1)) >= 0:
		return 0, catalog.SizeImpossible.Err(shortened(text), as)
	case unit == "" && r.Sign() > 0 && r.Cmp(big.NewRat(least, 1)) < 0:
		return 0, catalog.SizeWithoutUnit.Err(shortened(text), value)
	}
	r.Add(r, big.NewRat(1, 2)) // round to whole bytes
	return new(big.Int).Quo(r.Num(), r.Denom()).Int64(), nil
}

var errNoUnit = errors.New("no unit")

// bytesOf returns the size of a unit in bytes.
func bytesOf(unit string, kind Kind) (float64, error) {
	m := sizeUnit.FindStringSubmatch(strings.ToLower(unit))
	if m == nil || m[1] == "" && m[2] != "" {
		return 0, errNoUnit
	}
	thousand := 1024.0
	if m[2] == "" && m[3] != "" && kind == Disk {
		thousand = 1000
	}
	return math.Pow(thousand, float64(strings.Index(" kmgtp", m[1]))), nil
}
