package nvme

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"testing"
)

// status is the part of `clusterctl status` that a failover changes.
type status struct {
	Quorum  struct{ Witness struct{ Host string } }
	Volumes []struct{ Coordinator, State string }
	Groups  []struct{ Owner, State string }
}

// awaitAllOn waits until a node reports that it coordinates the volume and runs the group.
func (n *node) awaitAllOn(t *testing.T) (s status) {
	t.Helper()
	took := until(t, n.name+" has the volume and the group", func() error {
		out, err := n.try("status", "-o", "json")
		if err := errors.Join(err, json.Unmarshal([]byte(out), &s)); err != nil {
			return err
		}
		if want := fmt.Sprintf("[{%s online}]", n.name); fmt.Sprint(s.Volumes) != want || fmt.Sprint(s.Groups) != want {
			return fmt.Errorf("the status is %+v", s)
		}
		return nil
	})
	t.Logf("%s has the volume and the group after %v", n.name, took)
	return s
}

// file returns the path of a file on the volume, as the node has mounted it.
func (n *node) file(name string) string {
	return fmt.Sprintf("/proc/%d/root/ClusterStorage/Volume1/%s", n.first.Process.Pid, name)
}

func writeDurably(path, text string) error {
	f, err := os.Create(path)
	if err != nil {
		return err
	}
	_, err = f.WriteString(text)
	return errors.Join(err, f.Sync(), f.Close())
}

// failover cuts the power of the node that hosts the witness, coordinates the volume and runs a group.
func failover(t *testing.T, lost, survivor *node) {
	lost.ctl(t, "csv", "enable")
	lost.ctl(t, "csv", "add")
	lost.ctl(t, "group", "create", "web")
	lost.ctl(t, "resource", "add", "web", "ip", "--type", "address", "ip=192.168.7.100")
	lost.ctl(t, "group", "start", "web")
	var s status
	must(t, json.Unmarshal([]byte(lost.ctl(t, "status", "-o", "json")), &s))
	var quorum struct{ Leader string }
	must(t, json.Unmarshal([]byte(lost.ctl(t, "quorum", "show", "-o", "json")), &quorum))
	if quorum.Leader == survivor.name { // the witness returns to the leader
		lost, survivor = survivor, lost
	}
	if s.Volumes[0].Coordinator != lost.name {
		lost.ctl(t, "csv", "move", "Volume1", "--to", lost.name)
	}
	if s.Groups[0].Owner != lost.name {
		lost.ctl(t, "group", "move", "web", "--to", lost.name)
	}
	until(t, "the leader hosts the witness", func() error {
		if host := lost.awaitAllOn(t).Quorum.Witness.Host; host != lost.name {
			return fmt.Errorf("it is on %q, and not on %s", host, lost.name)
		}
		return nil
	})
	until(t, "the volume is mounted", func() error { return writeDurably(lost.file("before"), "acknowledged") })

	// The survivor's interface would vanish with the network namespace of its peer.
	network, err := os.Open(fmt.Sprintf("/proc/%d/ns/net", lost.first.Process.Pid))
	must(t, err)
	defer network.Close()
	lost.path.Cut(true) // a server without power closes no connection
	defer lost.path.Cut(false)
	must(t, lost.first.Process.Kill())
	if host := survivor.awaitAllOn(t).Quorum.Witness.Host; host != survivor.name {
		t.Errorf("after the failover the witness is on %q, want %s", host, survivor.name)
	}
	if text, err := os.ReadFile(survivor.file("before")); err != nil || string(text) != "acknowledged" {
		t.Errorf("the lost node's file has %q (%v), want its acknowledged text", text, err)
	}
	must(t, writeDurably(survivor.file("after"), "written"))
	survivor.ctl(t, "csv", "check", "Volume1")
	survivor.ctl(t, "events")
}
