package appliance

import (
	"encoding/xml"
	"fmt"
	"io"
	"strings"

	"golang.org/x/text/encoding/htmlindex"

	"quorate/internal/edited"
)

// decode converts a text to UTF-8 according to its byte-order mark.
func decode(text []byte) []byte { return edited.Text(text) }

// unmarshal reads XML in any encoding that it declares.
func unmarshal(text []byte, into any) error {
	d := xml.NewDecoder(strings.NewReader(string(text)))
	d.CharsetReader = func(label string, in io.Reader) (io.Reader, error) {
		if strings.HasPrefix(strings.ToLower(label), "utf") {
			return in, nil // decode has already converted the text
		}
		e, err := htmlindex.Get(label)
		if err != nil {
			return nil, fmt.Errorf("its encoding %q is not known: %w", label, err)
		}
		return e.NewDecoder().Reader(in), nil
	}
	if err := d.Decode(into); err != nil {
		return fmt.Errorf("the description is damaged: %w", err)
	}
	return nil
}

// parseXML parses the XML description formats, which it distinguishes by their first element.
func parseXML(text []byte) (Machine, error) {
	var root struct{ XMLName xml.Name }
	if err := unmarshal(text, &root); err != nil {
		return Machine{}, err
	}
	switch root.XMLName.Local {
	case "Envelope":
		return parseOVF(text)
	case "domain":
		return parseDomain(text)
	case "VirtualBox":
		return Machine{}, fmt.Errorf("%w, but the settings of VirtualBox: export the VM as an appliance (OVA) and import that", ErrUnknown)
	}
	return Machine{}, ErrUnknown
}

// units are those of memory and disks, in bytes. libvirt: "Domain XML format", "Memory Allocation";
// OVF before 1.0 wrote MegaBytes and GigaBytes.
var units = map[string]int64{
	"": 1, "b": 1, "byte": 1, "bytes": 1,
	"kb": 1000, "mb": 1e6, "gb": 1e9, "tb": 1e12,
	"k": 1 << 10, "kib": 1 << 10, "m": 1 << 20, "mib": 1 << 20, "g": 1 << 30, "gib": 1 << 30, "t": 1 << 40, "tib": 1 << 40,
	"kilobytes": 1 << 10, "megabytes": 1 << 20, "gigabytes": 1 << 30, "terabytes": 1 << 40,
}

// times multiplies a number that is not negative, and returns an impossible size instead of an overflow.
func times(n, unit int64) int64 {
	if n < 0 || unit <= 0 || n > maxSize/unit {
		return -1
	}
	return n * unit
}
