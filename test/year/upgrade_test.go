package year

import "quorate/cluster"

type format struct {
	Format    uint32
	Reachable uint32 `json:"format_reachable"`
}

// upgrade installs this version node by node, with a night in which the versions differ. The VM must keep running.
func (y *year) upgrade() {
	s := y.home
	if f := must[format](s, "cluster show"); f.Format != 16 {
		s.Fatalf("the database has format %d, want the third release's 16", f.Format)
	}
	boots := len(y.console().Boots)
	y.configureMetrics()
	for _, node := range s.Lab.Nodes() {
		s.run("node drain " + node)
		s.Upgrade(node)
		await(s, node+" is back", "quorum show", func(q struct{ Stale bool }) bool { return !q.Stale })
		s.run("node resume " + node)
		s.Healthy()
		y.liveFor(1)
	}
	y.standby.Upgrade("s1")
	for _, s := range y.sites() {
		await(s, "all nodes support the new format", "cluster show", func(f format) bool { return f.Reachable == cluster.Format })
		s.run("cluster upgrade")
		await(s, "the database has the new format", "cluster show", func(f format) bool { return f.Format == cluster.Format })
	}
	y.upgraded = true
	if n := len(y.console().Boots); n != boots {
		s.Fatalf("the VM restarted %d times during the upgrade, want 0", n-boots)
	}
	y.installConsoleCertificate(y.webCertificateEnd())
}
