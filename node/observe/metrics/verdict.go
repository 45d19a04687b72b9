package metrics

import "quorate/node/member"

var (
	isHealthy = desc("healthy", "1 if every promise of the cluster was checked and holds, as `clusterctl status` says.")
	problems  = desc("problems", "Problems of `clusterctl status` by severity: error, warning, or acknowledged.", "severity")
	promises  = desc("promise", "1 for the state of each promise: holds, unconfirmed, acknowledged, broken or unused.", "promise", "state")
)

// verdict does not ask the leader, so that a scrape never waits for an election.
func (s *sample) verdict(m *member.Member) {
	status := m.StatusWithVerdict(!m.HasQuorum())
	s.gauge(isHealthy, boolValue(status.Verdict == "healthy"))
	counts := map[string]int{"error": 0, "warning": 0, "acknowledged": 0}
	for _, p := range status.Problems {
		if p.Acknowledged != nil {
			counts["acknowledged"]++
		} else {
			counts[p.Severity]++
		}
	}
	for severity, n := range counts {
		s.gauge(problems, float64(n), severity)
	}
	for _, p := range status.Promises {
		s.gauge(promises, 1, p.Name, p.State)
	}
}
