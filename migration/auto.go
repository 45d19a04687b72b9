package migration

import (
	"slices"
	"strings"
)

// AutoModel is the cluster setting with which VMs start with the CPU model that Auto returns.
const AutoModel = "auto"

// Auto returns the newest CPU model that all nodes support, plus the vulnerability mitigation features that
// all nodes have. It always returns a model. Nodes that have not reported their features are ignored. If live
// migration between the nodes is impossible anyway, the model is vendor-neutral.
func Auto(nodes []Processor) string {
	nodes = slices.DeleteFunc(slices.Clone(nodes), func(p Processor) bool { return len(p.Models) == 0 })
	if len(nodes) == 0 {
		return DefaultModel
	}
	if slices.ContainsFunc(nodes, func(p Processor) bool { return !p.KVM }) {
		return bestGenericModel(nodes, DefaultModel) // under emulation newer instructions are slower, and no mitigations are needed
	}
	model, err := Baseline(nodes)
	if err != nil {
		model = bestGenericModel(nodes, "")
	}
	for _, f := range Guards() {
		of := slices.ContainsFunc(nodes, func(p Processor) bool { return slices.Contains(guards[p.Vendor], f) })
		if of && !slices.ContainsFunc(nodes, func(p Processor) bool { return !slices.Contains(p.Guards, f) }) {
			model += ",+" + f
		}
	}
	return model
}

// bestGenericModel returns the richest vendor-neutral CPU model that all nodes support, up to most. It
// returns DefaultModel if there is none.
func bestGenericModel(nodes []Processor, most string) string {
	best := DefaultModel
	for _, r := range baselineModels {
		if r.vendor == "" && len(Lacking(r.model, nodes)) == 0 {
			best = r.model
		}
		if r.model == most {
			break
		}
	}
	return best
}

// Same reports whether the CPU model started equals the model set, apart from features that were disabled
// because the node lacked them.
func Same(started, set string) bool {
	rest, is := strings.CutPrefix(started, set)
	return is && (rest == "" || strings.HasPrefix(rest, ",-"))
}
