package edited

import (
	"fmt"
	"reflect"
	"strconv"
	"strings"
	"time"

	"go.yaml.in/yaml/v4"

	"quorate/internal/input/quantity"
)

// measures maps each value of the struct tag `measure` to a parser. The tag allows a numeric field to be
// written with a unit. Each parser returns the number in the field's own unit, which also applies to a bare
// number.
var measures = map[string]func(text string) (int64, error){
	"disk": func(text string) (int64, error) { return quantity.Size(text, quantity.Disk) },
	"memory-mib": func(text string) (int64, error) {
		bytes, err := quantity.Size(text, quantity.Memory)
		return bytes >> 20, err
	},
	"rate": quantity.Rate,
	"time": func(text string) (int64, error) {
		t, err := quantity.Time(text)
		return int64(t), err
	},
}

// parseMeasured parses the value of a field that accepts a unit. is reports whether the value has a unit.
func parseMeasured(value *yaml.Node, tag reflect.StructTag) (number string, is bool, err error) {
	measure := measures[tag.Get("measure")]
	if measure == nil || value.Kind != yaml.ScalarNode {
		return "", false, nil
	}
	if value.ShortTag() == "!!null" || value.Value == "" && value.Style == 0 {
		return "", false, nil // treat the key as absent
	}
	if tag.Get("measure") != "time" {
		// YAML accepts number formats that package quantity does not, such as 0x800 and 2_048.
		_, bare := strconv.ParseInt(strings.TrimSpace(value.Value), 10, 64)
		if bare == nil || value.Decode(new(int64)) == nil {
			return "", false, nil
		}
	}
	n, err := measure(value.Value)
	if err != nil {
		return "", true, err
	}
	if tag.Get("measure") == "time" {
		return time.Duration(n).String(), true, nil
	}
	return strconv.FormatInt(n, 10), true, nil
}

// measureAll replaces all values with units in a document by plain numbers.
func measureAll(n *yaml.Node, t reflect.Type) error {
	for t.Kind() == reflect.Pointer {
		t = t.Elem()
	}
	switch {
	case t.Kind() == reflect.Slice && n.Kind == yaml.SequenceNode:
		for _, item := range n.Content {
			if err := measureAll(item, t.Elem()); err != nil {
				return err
			}
		}
	case t.Kind() == reflect.Struct && n.Kind == yaml.MappingNode:
		for i := 0; i+1 < len(n.Content); i += 2 {
			value := n.Content[i+1]
			f, known := fieldOf(t, n.Content[i].Value)
			if !known {
				continue
			}
			number, is, err := parseMeasured(value, f.Tag)
			if err != nil {
				return fmt.Errorf("line %d: %s: %w", value.Line, n.Content[i].Value, err)
			}
			if is {
				value.Value = number
				value.Style = 0
				value.Tag = ""
			} else if err := measureAll(value, f.Type); err != nil {
				return err
			}
		}
	}
	return nil
}
