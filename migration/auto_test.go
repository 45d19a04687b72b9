package migration

import (
	"slices"
	"strings"
	"testing"
)

// guarded returns p with the given mitigation features.
func guarded(p Processor, guards string) Processor {
	p.Guards = strings.Fields(guards)
	return p
}

// TestAutoUsesCommonFeatures checks that Auto returns the model and the mitigation features that all nodes
// support.
func TestAutoUsesCommonFeatures(t *testing.T) {
	corrected := guarded(node("s1", intel, true), "pcid spec-ctrl stibp ssbd md-clear pdpe1gb")
	sandy := guarded(node("s2", intel, true, "IvyBridge:f16c", "IvyBridge-IBRS:f16c", "x86-64-v3:avx2", "Haswell-noTSX:avx2",
		"Haswell-noTSX-IBRS:avx2", "Broadwell-noTSX:avx2",
		"Broadwell-noTSX-IBRS:avx2", "Skylake-Client-noTSX-IBRS:avx2", "Skylake-Server-noTSX-IBRS:avx2", "Cascadelake-Server-noTSX:avx2",
		"Icelake-Server-noTSX:avx2"), "pcid spec-ctrl ssbd")
	never := sandy // without microcode updates
	never.Node = "s3"
	never.Guards = []string{"pcid"}
	never.Models = map[string][]string{}
	for m, lacks := range sandy.Models {
		if strings.HasSuffix(m, "-IBRS") {
			lacks = append(slices.Clone(lacks), "spec-ctrl")
		}
		never.Models[m] = lacks
	}
	rome := guarded(node("s4", amd, true, "EPYC-Genoa:avx512f", "EPYC-Milan:vaes"), "ibpb stibp amd-ssbd virt-ssbd pdpe1gb spec-ctrl ssbd")
	tcg := guarded(node("s5", intel, false), "pdpe1gb")
	for _, tc := range []struct {
		name  string
		nodes []Processor
		want  string
	}{
		{"one of Intel's", []Processor{corrected}, "Icelake-Server-noTSX,+md-clear,+pcid,+pdpe1gb,+spec-ctrl,+ssbd,+stibp"},
		{"an older node joins", []Processor{corrected, sandy}, "SandyBridge-IBRS,+pcid,+spec-ctrl,+ssbd"},
		{"one without corrections joins", []Processor{corrected, sandy, never}, "SandyBridge,+pcid"},
		{"one of AMD's, which has flags of its own", []Processor{rome}, "EPYC-Rome,+amd-ssbd,+ibpb,+pdpe1gb,+stibp,+virt-ssbd"},
		{"of two vendors", []Processor{corrected, rome}, "x86-64-v3,+pdpe1gb,+spec-ctrl,+ssbd,+stibp"},
		{"emulated", []Processor{tcg, tcg}, DefaultModel},
		{"emulated on one alone", []Processor{tcg, corrected}, DefaultModel},
		{"emulated by a QEMU that lacks something", []Processor{node("s6", amd, false, "x86-64-v2:aes")}, "qemu64"},
		{"one has not said what it can", []Processor{{Node: "s7"}, rome}, "EPYC-Rome,+amd-ssbd,+ibpb,+pdpe1gb,+stibp,+virt-ssbd"},
		{"nobody has", []Processor{{Node: "s7"}}, DefaultModel},
		{"there are no nodes", nil, DefaultModel},
	} {
		got := Auto(tc.nodes)
		if got != tc.want {
			t.Errorf("%s: %s, want %s", tc.name, got, tc.want)
		}
		if lacks := Lacking(got, tc.nodes); len(lacks) > 0 {
			t.Errorf("%s: Lacking(%s) = %v, want none", tc.name, got, lacks)
		}
	}
	// A VM that was started before the older node joined cannot go there.
	if lacks := Lacking(Auto([]Processor{corrected}), []Processor{sandy}); len(lacks) != 1 ||
		!strings.Contains(lacks[0], "s2 lacks avx2, md-clear, pdpe1gb, stibp") {
		t.Errorf("Lacking = %v, want one entry with the features that s2 lacks", lacks)
	}
}

// TestFitKeepsNonFeatureProperties checks that Fit does not disable properties that only affect how QEMU
// implements the CPU.
func TestFitKeepsNonFeatureProperties(t *testing.T) {
	p := node("s1", intel, true)
	p.Features = []string{"aes"}
	for _, model := range []string{
		"EPYC,hv-relaxed=on,hv-vapic=on,+hv-time", "EPYC,+pmu", "EPYC,pmu=on", "EPYC,host-phys-bits=on",
		"EPYC,host-phys-bits=on,host-phys-bits-limit=46", "EPYC,+invtsc", "EPYC,topoext=on", "EPYC,kvm-hint-dedicated=on",
	} {
		if got := p.Fit(model); got != model {
			t.Errorf("Fit(%s) = %s, want it unchanged", model, got)
		}
	}
	if got := p.Fit("EPYC,+avx2,+pmu"); got != "EPYC,+avx2,+pmu,-avx2" {
		t.Errorf("Fit = %q, want only avx2 disabled", got)
	}
}

func TestStartedWithTheSameModel(t *testing.T) {
	for started, want := range map[string]bool{
		"IvyBridge": true, "IvyBridge,-avx": true, "IvyBridge-IBRS": false, "IvyBridge,+ssbd": false, "": false, "x86-64-v2": false,
	} {
		if got := Same(started, "IvyBridge"); got != want {
			t.Errorf("Same(%q, IvyBridge) = %v, want %v", started, got, want)
		}
	}
}

func TestAutoChoosesRecentModels(t *testing.T) {
	// Without TSX, KVM does not offer taa-no.
	icelake := node("s1", intel, true, "Icelake-Server-v3:taa-no", "Icelake-Server-v5-noTSX:", "SapphireRapids-noTSX:amx-tile")
	sapphire := node("s2", intel, true, "Icelake-Server-v3:taa-no", "Icelake-Server-v5-noTSX:", "SapphireRapids-noTSX:")
	rome := node("s3", amd, true, "EPYC-Rome-v4:", "EPYC-Rome:xsaves", "EPYC-Milan:pku", "EPYC-Genoa:avx512f")
	for want, nodes := range map[string][]Processor{
		"Icelake-Server-v3":       {node("s4", intel, true, "Icelake-Server-v3:")},
		"Icelake-Server-v5-noTSX": {icelake, sapphire},
		"SapphireRapids-noTSX":    {sapphire},
		"Icelake-Server-noTSX":    {sapphire, node("of an earlier version", intel, true)},
		"EPYC-Rome-v4":            {rome},
		"EPYC-Turin":              {node("s5", amd, true, "EPYC-Turin:")},
	} {
		if got := Auto(nodes); got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}
