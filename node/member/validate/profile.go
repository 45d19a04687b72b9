package validate

import (
	"fmt"
	"time"

	"quorate/cluster"
	"quorate/internal/shell"
)

// profile returns the timings that apply: those of the cluster, or for servers in no cluster those that the
// first one is configured with. A version that does not report them is assumed to use the default.
func (r *run) profile() cluster.Profile {
	name := r.opt.State.GetCluster().GetSensitivity()
	for _, n := range r.nodes {
		if name == "" && n.desc.GetJoined() == r.joined() {
			name = n.desc.GetProfile()
		}
	}
	if p, err := cluster.ProfileNamed(name); err == nil {
		return p
	}
	return normalProfile()
}

func normalProfile() cluster.Profile {
	p, _ := cluster.ProfileNamed("normal") // this profile always exists
	return p
}

// latencyLimit extends a limit of the profile normal in proportion to a longer election timeout.
func (r *run) latencyLimit(normal time.Duration) time.Duration {
	return max(normal, time.Duration(float64(normal)*r.profile().Election.Seconds()/normalProfile().Election.Seconds()))
}

// withProfileAdvice appends how to choose longer timings, unless the longest are already in use.
func (r *run) withProfileAdvice(advice string) string {
	switch longest := cluster.Longest().Name; {
	case r.profile().Name == longest:
		return advice
	case r.joined():
		return fmt.Sprintf("%s Otherwise use longer timings: `clusterctl cluster set --sensitivity %s`.", advice, shell.Quote(longest))
	default:
		return fmt.Sprintf("%s Otherwise use longer timings: set `profile: %s` in clusterd.yaml of each server.", advice, longest)
	}
}
