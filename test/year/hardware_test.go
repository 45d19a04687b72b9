package year

import (
	"path/filepath"

	"quorate/cluster/trust"
)

// replaceNode replaces a node while two CAs are trusted.
func (y *year) replaceNode() {
	s := y.home
	nodeID := func() uint64 {
		id, err := trust.Load(filepath.Join(s.stateDir("s2"), "identity"))
		s.Check(err)
		return id.NodeID
	}
	before := nodeID()
	s.Home("s3")
	s.ReplaceNode("s2", "s1")
	if nodeID() == before {
		s.Fatalf("the new s2 has the ID %d of the old one", before)
	}
	y.awaitHealthy()
	s.Home("s2")
	y.liveFor(1)
}

func (y *year) replaceSAN() {
	y.home.ReplaceSAN(y.home.Lab.Nodes()...)
	y.checkImportedDisk(fromHyperV)
	y.checkImportedDisk(fromVMware)
	y.liveFor(1)
}
