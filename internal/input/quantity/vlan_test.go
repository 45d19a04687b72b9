package quantity_test

import (
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"quorate/internal/input/quantity"
)

func TestVLANsAsPeopleTypeThem(t *testing.T) {
	for text, want := range map[string]string{
		"42": "42", " 042 ": "42", "10-30": "10-30", "10 - 30, 40": "10-30,40", "10–12": "10-12",
		"10..12;7": "7,10-12", "10 to 12 20": "10-12,20",
		"3,2,1,2": "1-3", "１０－１２": "10-12", "10,\u00a020,": "10,20", "None": "", "0": "", "all": "1-4094", "4094": "4094",
	} {
		if ids, err := quantity.VLANs(text); err != nil || quantity.VLANText(ids) != want {
			t.Errorf("%q: %s, %v, want %s", text, quantity.VLANText(ids), err, want)
		}
	}
	for text, want := range map[string]string{
		"": "names no VLAN", ",": "names no VLAN", "4095": "no VLAN 4095", "0-5": "no VLAN 0", "30-10": "write 10-30",
		"-5":  "is not a VLAN",
		"10-": "is not a VLAN", "1-2-3": "is not a VLAN", "ten": `"ten" is not a VLAN`, "1.5": "is not a VLAN", "none,5": "is not a VLAN",
		"99999999999999999999": "from 1 to 4094",
	} {
		if _, err := quantity.VLANs(text); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: %v, want %q", text, err, want)
		}
	}
	if _, err := quantity.VLAN("10-30"); err == nil || !strings.Contains(err.Error(), "several VLANs") {
		t.Errorf("VLAN(\"10-30\") = %v, want an error containing \"several VLANs\"", err)
	}
}

func TestVLANTextRoundTrips(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	for range 100 {
		ids, density := []uint32{1}, random.Float64()
		for id := uint32(2); id <= quantity.MaxVLAN; id++ {
			if random.Float64() < density {
				ids = append(ids, id)
			}
		}
		if got, err := quantity.VLANs(quantity.VLANText(ids)); err != nil || !slices.Equal(got, ids) {
			t.Fatalf("VLANs(%q) = %v, %v, want %v", quantity.VLANText(ids), got, err, ids)
		}
	}
}

func FuzzVLANs(f *testing.F) {
	for _, seed := range []string{"10-30,40", "all", "4095", "1 to 3", "–"} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, text string) {
		ids, err := quantity.VLANs(text)
		if err != nil || len(ids) == 0 {
			return
		}
		again, err := quantity.VLANs(quantity.VLANText(ids))
		if err != nil || !slices.Equal(again, ids) || ids[0] < 1 || ids[len(ids)-1] > quantity.MaxVLAN {
			t.Fatalf("VLANs(%q) = %v with round trip %v, %v, want the same valid IDs", text, ids, again, err)
		}
	})
}
