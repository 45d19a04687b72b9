package migration

import (
	"errors"
	"fmt"
	"slices"
	"strings"
)

// CPU models whose features depend on the node, so that they cannot be a cluster's baseline: "host" passes the
// node's CPU through, and "max" has every feature that the node's QEMU supports.
const (
	HostModel = "host"
	MaxModel  = "max"
)

// DefaultModel is the model of a cluster without a setting: all CPUs since 2009 support it.
const DefaultModel = "x86-64-v2"

// Vendors of CPUs, as in /proc/cpuinfo.
const (
	intel = "GenuineIntel"
	amd   = "AuthenticAMD"
)

// baselineModel is a CPU model that can be a cluster's baseline.
type baselineModel struct {
	model  string
	vendor string // vendor; empty: any
}

// baselineModels lists the baseline CPU models from fewest to most features. The vendor models are QEMU's,
// without TSX. Models with a variant that mitigates branch target injection (-IBRS, -IBPB) are listed in both
// forms, because a CPU without the 2018 microcode updates supports only the plain one. x86-64-v2 and v3 are
// levels of the x86-64 ABI. resources/vm defines those, and the -noTSX models after Icelake-Server-v3. A new
// model must also be added to the list of its format in package cluster.
var baselineModels = []baselineModel{
	{"qemu64", ""},
	{"Nehalem", intel},
	{"Nehalem-IBRS", intel},
	{"x86-64-v2", ""},
	{"Westmere", intel},
	{"Westmere-IBRS", intel},
	{"SandyBridge", intel},
	{"SandyBridge-IBRS", intel},
	{"IvyBridge", intel},
	{"IvyBridge-IBRS", intel},
	{"x86-64-v3", ""},
	{"Haswell-noTSX", intel},
	{"Haswell-noTSX-IBRS", intel},
	{"Broadwell-noTSX", intel},
	{"Broadwell-noTSX-IBRS", intel},
	{"Skylake-Client-noTSX-IBRS", intel},
	{"SierraForest-v1", intel}, // newer than those that follow, but without AVX-512
	{"Skylake-Server-noTSX-IBRS", intel},
	{"Cascadelake-Server-noTSX", intel},
	{"Icelake-Server-noTSX", intel},
	{"Icelake-Server-v3", intel}, // from here on with arch-capabilities, which reports to a guest the mitigations that it does not need
	{"Icelake-Server-v5-noTSX", intel},
	{"SapphireRapids-noTSX", intel},
	{"GraniteRapids-noTSX", intel},
	{"EPYC", amd},
	{"EPYC-IBPB", amd},
	{"EPYC-Rome-v4", amd}, // without XSAVES, which Linux switches off on these CPUs
	{"EPYC-Rome", amd},
	{"EPYC-Milan", amd},
	{"EPYC-Milan-v2", amd},
	{"EPYC-Genoa", amd},
	{"EPYC-Turin", amd},
}

// Models returns the CPU models that can be a cluster's baseline, from fewest to most features.
func Models() []string {
	var out []string
	for _, r := range baselineModels {
		out = append(out, r.model)
	}
	return out
}

// Processor describes which CPU models a node supports.
type Processor struct {
	Node   string
	Vendor string // as in /proc/cpuinfo
	KVM    bool   // false: CPUs are emulated, and the vendor does not matter
	// Models maps each CPU model that the node's QEMU knows to the features that the node lacks for it. It is
	// empty if the node has not reported.
	Models map[string][]string
	// Features lists all CPU features that the node supports; nil if unknown.
	Features []string
	// Guards lists the mitigation features (see the function Guards) that the node supports. All nodes report
	// it.
	Guards []string
}

// Lacks returns the features of a model, which may have some switched on and off, that a node does
// not support. known is false if its QEMU does not know the model. Features that are switched on
// count only if the node's features are known.
func (p Processor) Lacks(model string) (missing []string, known bool) {
	base, on, off := splitModel(model)
	lacks, known := p.Models[base]
	for _, f := range lacks {
		if !slices.Contains(off, f) {
			missing = append(missing, f)
		}
	}
	for _, f := range on {
		if p.lacksFeature(f) && !slices.Contains(missing, f) {
			missing = append(missing, f)
		}
	}
	return missing, known
}

// Fit returns a model without the features that the node lacks, so that its name describes what a
// VM really has when it is started there. QEMU would omit them silently.
func (p Processor) Fit(model string) string {
	missing, known := p.Lacks(model)
	if !known {
		return model
	}
	var b strings.Builder
	b.WriteString(model)
	for _, f := range missing {
		b.WriteString(",-" + f)
	}
	return b.String()
}

// splitModel separates a model from the features that are switched on and off with it, in both of
// QEMU's forms: +f and -f, f=on and f=off. As in QEMU, off takes precedence.
func splitModel(model string) (base string, on, off []string) {
	parts := strings.Split(model, ",")
	for _, part := range parts[1:] {
		name, value, set := strings.Cut(part, "=")
		switch {
		case strings.HasPrefix(part, "+"):
			on = append(on, part[1:])
		case strings.HasPrefix(part, "-"):
			off = append(off, part[1:])
		case !set || value == "on" || value == "yes" || value == "true":
			on = append(on, name)
		case value == "off" || value == "no" || value == "false":
			off = append(off, name)
		}
	}
	on = slices.DeleteFunc(on, func(f string) bool { return slices.Contains(off, f) })
	return parts[0], on, off
}

// BaseOf returns a model without features that are switched on or off.
func BaseOf(model string) string { return strings.SplitN(model, ",", 2)[0] }

// ErrNoBaseline means that no model is supported by all nodes; the error also has the reason.
var ErrNoBaseline = errors.New("no CPU model is supported by all nodes")

// Baseline returns the model with the most features that all these nodes support, so that every
// VM that is started with it can migrate to each of them.
func Baseline(nodes []Processor) (string, error) {
	if err := checkComparable(nodes); err != nil {
		return "", err
	}
	for _, r := range slices.Backward(baselineModels) {
		if r.vendor != "" && (!nodes[0].KVM || r.vendor != nodes[0].Vendor) {
			continue
		}
		if !slices.ContainsFunc(nodes, func(p Processor) bool { missing, known := p.Lacks(r.model); return !known || len(missing) > 0 }) {
			return r.model, nil
		}
	}
	return "", fmt.Errorf("%w: the CPUs are %s, and each model lacks something on some node", ErrNoBaseline, groupNodes(nodes, vendorOf))
}

// checkComparable returns an error if the nodes cannot have a CPU model in common.
func checkComparable(nodes []Processor) error {
	if len(nodes) == 0 {
		return fmt.Errorf("%w: there are no nodes", ErrNoBaseline)
	}
	var silent []string
	for _, p := range nodes {
		if len(p.Models) == 0 {
			silent = append(silent, p.Node)
		}
	}
	first := nodes[0]
	differs := func(f func(Processor) bool) bool { return slices.ContainsFunc(nodes, f) }
	switch {
	case len(silent) > 0:
		return fmt.Errorf("%w: %s did not report its models; check that QEMU and the current version of Quorate are installed there",
			ErrNoBaseline, strings.Join(silent, ", "))
	case differs(func(p Processor) bool { return p.KVM != first.KVM }):
		return fmt.Errorf("%w: some nodes have KVM and others emulate, and a running VM cannot migrate between them: %s",
			ErrNoBaseline, groupNodes(nodes, vendorOf))
	case first.KVM && differs(func(p Processor) bool { return p.Vendor != first.Vendor }):
		return fmt.Errorf("%w: a running VM cannot migrate between CPUs of different vendors: %s", ErrNoBaseline, groupNodes(nodes, vendorOf))
	}
	return nil
}

func vendorOf(p Processor) string {
	if !p.KVM {
		return "emulated"
	}
	return p.Vendor
}

// groupNodes groups nodes by a property.
func groupNodes(nodes []Processor, what func(Processor) string) string {
	var order []string
	names := map[string][]string{}
	for _, p := range nodes {
		w := what(p)
		if names[w] == nil {
			order = append(order, w)
		}
		names[w] = append(names[w], p.Node)
	}
	for i, w := range order {
		order[i] = fmt.Sprintf("%s (%s)", w, strings.Join(names[w], ", "))
	}
	return strings.Join(order, " and ")
}

// Lacking describes the missing features of each node that does not fully support a CPU model. Nodes that
// have not reported are ignored.
func Lacking(model string, nodes []Processor) (out []string) {
	base := BaseOf(model)
	for _, p := range nodes {
		if base == HostModel || base == MaxModel || len(p.Models) == 0 {
			continue
		}
		switch missing, known := p.Lacks(model); {
		case !known:
			out = append(out, fmt.Sprintf("QEMU on %s does not know this model", p.Node))
		case len(missing) > 0:
			out = append(out, fmt.Sprintf("%s lacks %s", p.Node, Some(missing)))
		}
	}
	return out
}

// maxNamed limits how many missing features are named.
const maxNamed = 8

// Some lists features, or the first ones and the number of the others.
func Some(features []string) string {
	if n := len(features) - maxNamed; n > 0 {
		return fmt.Sprintf("%s and %d more", strings.Join(features[:maxNamed], ", "), n)
	}
	return strings.Join(features, ", ")
}

// LacksOfOthers returns the smallest model that another node supports and the i-th does not, with
// the missing features, or nothing.
func LacksOfOthers(nodes []Processor, i int) (model string, missing []string) {
	for _, r := range baselineModels {
		lacks, known := nodes[i].Lacks(r.model)
		if !known || len(lacks) == 0 {
			continue
		}
		for j, p := range nodes {
			if theirs, known := p.Lacks(r.model); j != i && known && len(theirs) == 0 && (r.vendor == "" || p.KVM && r.vendor == p.Vendor) {
				return r.model, lacks
			}
		}
	}
	return "", nil
}
