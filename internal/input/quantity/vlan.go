package quantity

import (
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"quorate/internal/catalog"
)

// MaxVLAN is the highest VLAN ID. IEEE 802.1Q-2018, 9.6 reserves 0 and 4095.
const MaxVLAN = 4094

var (
	vlanSeparators = regexp.MustCompile(`[,;\s\p{Z}]+`)
	vlanDash       = regexp.MustCompile(`[\s\p{Z}]*(?:[\p{Pd}−]|\.\.|\bto\b)[\s\p{Z}]*`)
	digitsOnly     = regexp.MustCompile(`^[0-9]+$`)
)

// VLAN parses one VLAN ID. "none" and "0" return 0.
func VLAN(text string) (uint32, error) {
	ids, err := VLANs(text)
	switch {
	case err != nil || len(ids) == 0:
		return 0, err
	case len(ids) > 1:
		return 0, catalog.SeveralVlans.Err(shortened(text), MaxVLAN)
	}
	return ids[0], nil
}

// VLANs parses a list of VLAN IDs and ranges, as in "10-30,40", and returns the IDs in ascending
// order without duplicates. "none" and "0" return an empty list, and "all" returns every ID.
func VLANs(text string) ([]uint32, error) {
	var items []string
	for _, field := range vlanSeparators.Split(vlanDash.ReplaceAllString(text, "-"), -1) {
		item, err := normalize(field)
		if err != nil {
			return nil, catalog.NotAVLANList.Err(shortened(text))
		}
		if item != "" {
			items = append(items, strings.ToLower(item))
		}
	}
	switch strings.Join(items, ",") {
	case "":
		return nil, catalog.VLANListEmpty.Err(shortened(text), MaxVLAN)
	case "none", "0":
		return nil, nil
	case "all":
		items = []string{fmt.Sprintf("1-%d", MaxVLAN)}
	}
	var listed [MaxVLAN + 1]bool
	for _, item := range items {
		first, last, err := vlanRange(item)
		if err != nil {
			return nil, err
		}
		for id := first; id <= last; id++ {
			listed[id] = true
		}
	}
	var ids []uint32
	for id, is := range listed {
		if is {
			ids = append(ids, uint32(id))
		}
	}
	return ids, nil
}

// vlanRange parses "10" or "10-30".
func vlanRange(item string) (first, last int, err error) {
	from, to, isRange := strings.Cut(item, "-")
	if !isRange {
		to = from
	}
	if !digitsOnly.MatchString(from) || !digitsOnly.MatchString(to) {
		return 0, 0, catalog.NotAVLANNumber.Err(shortened(item), MaxVLAN)
	}
	var ends [2]int
	for i, text := range []string{from, to} {
		if ends[i], err = strconv.Atoi(text); err != nil || ends[i] < 1 || ends[i] > MaxVLAN {
			return 0, 0, catalog.NoSuchVLANNumber.Err(text, MaxVLAN)
		}
	}
	if ends[0] > ends[1] {
		return 0, 0, catalog.VLANRangeReversed.Err(item, ends[1], ends[0])
	}
	return ends[0], ends[1], nil
}

// VLANText formats VLAN IDs as VLANs parses them, as in "10-30,40". It returns "" for an empty list.
func VLANText(ids []uint32) string {
	ids = slices.Compact(slices.Sorted(slices.Values(ids)))
	var items []string
	for i := 0; i < len(ids); i++ {
		item, first := fmt.Sprint(ids[i]), i
		for i+1 < len(ids) && ids[i+1] == ids[i]+1 {
			i++
		}
		if i > first {
			item += fmt.Sprintf("-%d", ids[i])
		}
		items = append(items, item)
	}
	return strings.Join(items, ",")
}
