package console

// networks shows those of the cluster, and the virtual ones of machines.
func networks(a asked) error {
	a.Health = health{Sign: "well", Title: a.T("All networks are well.")}
	for _, p := range a.Status.Problems {
		if p.Kind == "network" {
			a.Health = health{Sign: "risk", Title: sentence(p.Text), Texts: []string{p.Means, p.Remedy}}
			break
		}
	}
	return nil
}
