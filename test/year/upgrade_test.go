package year

import (
	"quorate/cluster"
	"quorate/test/stage"
)

type format struct {
	Format    uint32
	Reachable uint32 `json:"format_reachable"`
}

// upgrade stops the VM and all nodes, installs this version, and starts them again.
func (y *year) upgrade() {
	s := y.home
	if f := must[format](s, "cluster show"); f.Format != 16 {
		s.Fatalf("the database has format %d, want the third release's 16", f.Format)
	}
	y.configureMetrics()
	s.run("vm stop " + stage.Machine)
	for _, s := range y.sites() {
		s.Upgrade(s.Lab.Nodes()...)
		await(s, "the database is upgraded", "cluster show", func(f format) bool { return f.Format == cluster.PreviousFormat })
		await(s, "all nodes support the new format", "cluster show", func(f format) bool { return f.Reachable == cluster.Format })
		s.run("cluster upgrade")
		await(s, "the database has the new format", "cluster show", func(f format) bool { return f.Format == cluster.Format })
	}
	y.upgraded = true
	await(s, "the volumes are online", "status", func(st stage.Status) bool {
		st.Groups = nil // the VM is off
		return st.Well() == nil
	})
	s.run("vm start " + stage.Machine)
	s.Counts()
	s.Healthy()
	y.installConsoleCertificate(y.webCertificateEnd())
}
