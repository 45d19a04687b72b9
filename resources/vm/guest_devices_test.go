package vm

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"
)

func TestOnlyPortsForE1000EHaveAnIOWindow(t *testing.T) {
	for _, c := range []struct {
		os    string
		cards int
		want  []int
	}{
		{"linux", 2, nil},
		{"windows", 0, []int{1, 2}},
		{"windows", 2, []int{1, 2, 3, 4}},
		{"windows", maxNetworks, []int{1, 2, 3, 4, 5, 6, 7, 8}},
	} {
		s := Spec{Name: "dc", Networks: slices.Repeat([]string{"lan"}, c.cards), Hardware: Hardware{OS: c.os}}.settings()
		if args := strings.Join(s.busArgs(), " "); strings.Count(args, "io-reserve=0") != pciSlots {
			t.Errorf("%+v: a VM that an earlier version has booted gets %s; want no windows", c, args)
		}
		var got []int
		for i, arg := range s.ForBoot().busArgs() {
			if strings.HasSuffix(arg, "io-reserve=4096") {
				got = append(got, i/2+1)
			}
		}
		if !slices.Equal(got, c.want) {
			t.Errorf("%+v: the ports with a window are %v", c, got)
		}
		if lacks := s.ForBoot().lacksIOWindow(Network{Model: E1000E, Slot: 9}); lacks != (c.os == "windows") {
			t.Errorf("%+v: lacksIOWindow for slot 9 = %v", c, lacks)
		}
	}
}

func TestRenewGenerationChangesOnlyAnExistingID(t *testing.T) {
	const id = "383DFA46-222F-4EF5-B3D6-E6C78E54D6E4"
	text, err := sound().Encode()
	if err != nil {
		t.Fatal(err)
	}
	for line, has := range map[string]bool{
		"": false, "generation_id:\n": false, "generation_id: ~\n": false, "generation_id: " + id + " # mine\n": true,
		"Generation-ID: '" + id + "' # mine\n": true,
	} {
		folder := filepath.Join(t.TempDir(), "dc")
		if err := os.Mkdir(folder, 0o750); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(SettingsPath(folder), fmt.Append(text, line), 0o640); err != nil {
			t.Fatal(err)
		}
		if err := RenewGeneration(folder); err != nil {
			t.Fatal(err)
		}
		s, err := Load(folder)
		after, _ := ReadSettings(folder)
		if err != nil || (s.GenerationID != "") != has || strings.EqualFold(s.GenerationID, id) ||
			strings.Contains(string(after), "# mine") != has {
			t.Errorf("%q: the ID is %q afterwards, error %v, in:\n%s", line, s.GenerationID, err, after)
		}
	}
}

func TestReplicaFreezesOncePerInterval(t *testing.T) {
	for _, c := range []struct {
		s    Settings
		want int // in a day with a restore point every five minutes
	}{
		{Settings{}, 24},
		{Settings{Freeze: "auto", FreezeEvery: 6 * time.Hour}, 4},
		{Settings{Freeze: freezeAlways}, 288},
		{Settings{Freeze: freezeNever, FreezeEvery: time.Minute}, 0},
	} {
		got, last := 0, time.UnixMilli(0)
		for i := range 288 {
			now := time.Date(2026, 3, 1, 0, 1+5*i, 0, 0, time.UTC)
			if c.s.FreezesForReplica(last, now) {
				got++
			}
			last = now
		}
		if got != c.want {
			t.Errorf("freeze %q, every %v: %d freezes, want %d", c.s.Freeze, c.s.FreezeEvery, got, c.want)
		}
	}
}
