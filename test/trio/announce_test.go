package trio

import "testing"

// A frozen server may have sent frames of the VM's old copy before it came back.
func TestVMIsAnnouncedWhenItsFormerNodeReturns(t *testing.T) {
	c := Start(t)
	c.Machine(c.Nodes[1], "web")
	former := c.Running("web")[0]
	former.PowerOff()
	c.Until("web runs on another node", func() bool { return len(c.Running("web")) == 1 })
	process := c.Running("web")[0].process("web")
	before := process.announced.Load()
	former.Start()
	c.Until("web is announced again", func() bool { return process.announced.Load() > before })
}
