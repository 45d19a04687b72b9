package cpumodel

import (
	"slices"
	"testing"

	"quorate/host/qemu/qmp"
)

func TestSupportOf(t *testing.T) {
	defs := []qmp.CPUDefinition{{Name: "qemu64", Unavailable: []string{"svm"}}, {Name: "EPYC", Unavailable: []string{"sha-ni"}}}
	p := supportOf(defs, qmp.CPUModel{Props: map[string]any{
		"aes": true, "cx16": true, "lahf-lm": true, "popcnt": true, "pni": true, "sse4.1": true, "sse4.2": false, "ssse3": true,
		"x-migrate": true, "check": true, "level": 13.0,
	}})
	if want := []string{"aes", "cx16", "lahf-lm", "pni", "popcnt", "sse4.1", "ssse3"}; !slices.Equal(p.Features, want) {
		t.Errorf("features %v, want %v", p.Features, want)
	}
	for model, want := range map[string][]string{"EPYC": {"sha-ni"}, "x86-64-v2": {"svm", "sse4.2"}} {
		if got := p.Models[model]; !slices.Equal(got, want) {
			t.Errorf("%s lacks %v, want %v", model, got, want)
		}
	}
	if p := supportOf(nil, qmp.CPUModel{}); len(p.Models) != 0 {
		t.Errorf("Models of a QEMU without models = %v, want none", p.Models)
	}
}

// TestFeaturesIncludeThoseOfEarlierVersions matters because a node of an earlier version migrates a VM with the
// host CPU model only to a node that reports all of its own features.
func TestFeaturesIncludeThoseOfEarlierVersions(t *testing.T) {
	p := supportOf(nil, qmp.CPUModel{Props: map[string]any{
		"avx2": true, "host-phys-bits": true, "pmu": true, "x-vendor-cpuid-only": true, "hle": false,
	}})
	if want := []string{"avx2", "host-phys-bits"}; !slices.Equal(p.Features, want) {
		t.Errorf("%q, want %q", p.Features, want)
	}
}

func TestModelsWithoutTSXDoNotNeedIt(t *testing.T) {
	p := supportOf([]qmp.CPUDefinition{
		{Name: "Icelake-Server-v5", Unavailable: []string{"taa-no"}},
		{Name: "SapphireRapids-v2", Unavailable: []string{"hle", "rtm", "amx-tile", "tsx-ldtrk", "taa-no"}},
	}, qmp.CPUModel{})
	for model, want := range map[string][]string{"Icelake-Server-v5-noTSX": nil, "SapphireRapids-noTSX": {"amx-tile"}} {
		if got, known := p.Models[model]; !known || !slices.Equal(got, want) {
			t.Errorf("%s: known %v, lacks %v, want %v", model, known, got, want)
		}
	}
	if _, known := p.Models["GraniteRapids-noTSX"]; known {
		t.Error("a model is offered whose base this QEMU does not know")
	}
}
