package scenarios

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"quorate/test/lab"
	"quorate/test/lab/box"
	"quorate/test/stage"
)

// shop is a group with an address and a web server, which responds with the name of its node.
const (
	shop        = "shop"
	shopAddress = "192.168.100.60"
	webServer   = `mkdir -p /run/shop && hostname > /run/shop/node && busybox httpd -p ` + shopAddress + `:80 -h /run/shop`
)

// openShop creates the shop group and starts it on s1.
func openShop(s *stage.Stage) {
	s.Must("s1", "group", "create", shop, "--node", "s1")
	s.Must("s1", "resource", "add", shop, "ip", "--type", "address", "ip="+shopAddress)
	s.Must("s1", "resource", "add", shop, "web", "--type", "service", "--needs", "ip", "--looks-alive", "1s", "start="+webServer)
	s.Must("s1", "resource", "add", shop, "name", "--type", "name", "--needs", "ip", "host=shop.example.com")
	s.Tell("%s", strings.TrimSpace(s.Must("s1", "group", "start", shop)))
	shopOn(s, "s1")
}

// shopOn waits until the shop responds from a node, and has no process or address on any other.
func shopOn(s *stage.Stage, node string) {
	s.Eventually("the shop responds from "+node, func() error {
		var out, errs bytes.Buffer
		code, err := s.Lab.Exec(context.Background(), lab.Admin, []string{
			"sh", "-c", `printf 'GET /node HTTP/1.0\r\n\r\n' | busybox nc -w 1 ` + shopAddress + ` 80 | tail -n 1`,
		}, box.Stdio{Out: &out, Err: &errs})
		s.Check(err)
		if got := strings.TrimSpace(out.String()); code != 0 || got != node {
			return fmt.Errorf("status %d, response %q: %s", code, got, strings.TrimSpace(errs.String()))
		}
		return nil
	})
	s.Eventually("the shop is on "+node+" alone", func() error {
		if got := shopsOn(s); !slices.Equal(got, []string{node}) {
			return fmt.Errorf("the shop is on %v", got)
		}
		return nil
	})
	s.Tell("the shop responds from %s, and runs only there", node)
}

// shopsOn returns the running nodes that have a process or the address of the shop.
func shopsOn(s *stage.Stage) (out []string) {
	for _, n := range s.Lab.Nodes() {
		var said bytes.Buffer
		_, err := s.Lab.Exec(context.Background(), n, []string{
			"sh", "-c", "pgrep -f '[h]ttpd -p " + shopAddress[:4] + "'; ip -o addr show | grep -o ' " + shopAddress + "/'",
		}, box.Stdio{Out: &said})
		if err == nil && said.Len() > 0 {
			out = append(out, n)
		}
	}
	return out
}

// allUp waits until every node is up and every group runs.
func allUp(s *stage.Stage, at string) {
	s.Eventually("the cluster is healthy", func() error {
		st, err := s.StatusOf(at)
		if err == nil {
			err = st.Well()
		}
		return err
	})
}

// groupScenarios covers the failover of resource groups.
func groupScenarios() []scenario {
	return []scenario{
		{
			name: "service-fails-over", story: "a web server and its address lose their node's power, then the next node hangs and wakes", nodes: 2,
			fresh: true, quick: true,
			play: serviceFailsOver,
		},
		{
			name: "service-noded-hangs", story: "noded hangs on the web server's node, which is otherwise healthy: " +
				"the server stops there before it starts elsewhere", nodes: 2, fresh: true,
			play: serviceNodedHangs,
		},
		{
			name: "service-crashes", story: "a web server dies and is restarted in place; clusterd and noded are killed without affecting it; " +
				"it dies again, and fails over to the other node", nodes: 2, fresh: true,
			play: serviceCrashes,
		},
	}
}

func serviceFailsOver(s *stage.Stage) {
	s.Create()
	openShop(s)
	s.Kill("s1")
	shopOn(s, "s2")
	s.Start("s1")
	allUp(s, "s2")
	s.Hang("s2")
	s.Eventually("s1 has the shop", func() error {
		out, code := s.Sh("s1", "pgrep -f '[h]ttpd -p 192'")
		if code != 0 {
			return fmt.Errorf("no web server is there: %s", out)
		}
		return nil
	})
	s.Wake("s2")
	shopOn(s, "s1")
	allUp(s, "s1")
	s.Tell("%s", s.Must("s1", "group", "move", shop, "--to", "s2"))
	shopOn(s, "s2")
	if names := s.Must("s1", "group", "names"); !strings.Contains(names, shopAddress+"\tshop.example.com\t# shop, online") {
		s.Fatalf("group names = %q, want shop.example.com online at its address", names)
	}
}

func serviceNodedHangs(s *stage.Stage) {
	s.Create()
	openShop(s)
	s.FreezeOne("s1", stage.Keeper)
	s.Eventually("s2 has the shop", func() error {
		_, here := s.Sh("s1", "pgrep -f '[h]ttpd -p 192'")
		_, there := s.Sh("s2", "pgrep -f '[h]ttpd -p 192'")
		if here == 0 && there == 0 {
			s.Fatalf("the web server runs on both nodes")
		}
		if there != 0 {
			return fmt.Errorf("no web server is there")
		}
		return nil
	})
	s.ThawOne("s1", stage.Keeper)
	shopOn(s, "s2")
	allUp(s, "s2")
}

func serviceCrashes(s *stage.Stage) {
	s.Create()
	openShop(s)
	crash := func() string {
		out, code := s.Sh("s1", "p=$(pgrep -f '[h]ttpd -p 192') && kill -9 $p && echo $p")
		if code != 0 {
			s.Fatalf("killing the web server on s1 failed: %s", out)
		}
		s.Tell("s1: the web server is killed")
		return out
	}
	pid := func() string { out, _ := s.Sh("s1", "pgrep -f '[h]ttpd -p 192'"); return out }
	s.Must("s1", "resource", "add", shop, "log", "--type", "service", "--on-failure", "stay", "start=sleep 1234 &")
	s.Eventually("a resource added to a running group starts", func() error {
		if out, code := s.Sh("s1", "pgrep -f '[s]leep 1234'"); code != 0 {
			return fmt.Errorf("the added resource does not run: %s", out)
		}
		return nil
	})
	was := crash()
	s.Eventually("the resource is restarted on s1", func() error {
		if now := pid(); now == "" || now == was {
			return fmt.Errorf("it is %q", now)
		}
		return nil
	})
	shopOn(s, "s1")
	runs := pid()
	for _, daemon := range []string{"clusterd", "noded"} {
		s.Signal("s1", daemon, syscall.SIGKILL)
		s.StartDaemon("s1", daemon)
		s.Answers("s1")
		allUp(s, "s1")
		if now := pid(); now != runs {
			s.Fatalf("web server PID after restarting %s = %q, want %s unchanged", daemon, now, runs)
		}
	}
	was = crash()
	// The new clusterd may not have checked the web server yet. It then starts it without counting a failure.
	s.Eventually("the web server is gone from s1, or was started again there", func() error {
		if now := pid(); now != "" && now != was {
			crash()
			return nil
		}
		if got := shopsOn(s); !slices.Equal(got, []string{"s2"}) {
			return fmt.Errorf("the shop is on %v", got)
		}
		return nil
	})
	shopOn(s, "s2")
	s.Tell("%s", s.Must("s2", "resource", "list", shop))
}

// journalWriter writes sequential numbers to a file on the disk, and acknowledges each after it is durable.
// The acknowledgments are stored outside the node, as a client would keep them.
const journalWriter = `
n=$(tail -n 1 /srv/db/journal 2>/dev/null); n=${n:-0}
while :; do
	n=$((n+1))
	echo $n | dd of=/srv/db/journal oflag=append conv=notrunc,fsync status=none || exit 1
	echo $n > /var/lib/quorate/said.new && mv /var/lib/quorate/said.new /var/lib/quorate/said
done > /dev/null 2>&1 &`

// checkJournal checks that the database on a node has all acknowledged writes, and keeps writing.
func checkJournal(s *stage.Stage, node string, said int) int {
	now := 0
	s.Eventually("the database writes on "+node, func() error {
		out, _ := s.Sh(node, "tail -n 1 /srv/db/journal")
		if _, err := fmt.Sscan(out, &now); err != nil || now <= said+5 {
			return fmt.Errorf("its last number is %q, was %d", out, said)
		}
		return nil
	})
	if out, code := s.Sh(node, "awk '$1 != NR { print NR\": \"$1; exit 1 }' /srv/db/journal"); code != 0 {
		s.Fatalf("the journal has a gap at line %s", out)
	}
	s.Tell("the database has %d numbers on %s, and %d were acknowledged before", now, node, said)
	return now
}

// databaseScenarios checks that acknowledged writes to a group's disk survive a failover.
func databaseScenarios() []scenario {
	return []scenario{{
		name: "lun-fails-over", story: "a database on a LUN of its own loses its node's power; " +
			"the next node hangs, and wakes when the first has the LUN again; then one loses its path there", nodes: 2, fresh: true,
		play: lunFailsOver,
	}, {
		name: "disk-fails-over", story: "the node of a database with its own disk loses power; then the database is moved, " +
			"and its node is isolated", nodes: 2, fresh: true,
		play: func(s *stage.Stage) {
			s.Create()
			s.Must("s1", "csv", "enable")
			s.Must("s1", "csv", "add")
			s.Must("s1", "group", "create", "db", "--node", "s1")
			s.Must("s1", "resource", "add", "db", "disk", "--type", "disk", "volume="+volume, "size=64MiB", "mount=/srv/db")
			s.Must("s1", "resource", "add", "db", "server", "--type", "service", "--needs", "disk", "--looks-alive", "1s", "start="+journalWriter)
			s.Tell("%s", strings.TrimSpace(s.Must("s1", "group", "start", "db")))
			checkJournal(s, "s1", 0)
			s.Kill("s1")
			checkJournal(s, "s2", lastAcknowledgedOn(s, "s1"))
			s.Start("s1")
			allUp(s, "s2")
			s.Eventually("the database goes to s1, when that has the volume again", func() error {
				out, errs, code := s.Ctl("s2", "group", "move", "db", "--to", "s1")
				if code != 0 {
					return fmt.Errorf("status %d: %s", code, errs)
				}
				s.Tell("%s", strings.TrimSpace(out))
				return nil
			})
			checkJournal(s, "s1", lastAcknowledgedOn(s, "s2"))
			s.Cut("s1", "all")
			checkJournal(s, "s2", lastAcknowledgedOn(s, "s1"))
			s.Heal("s1", "all")
			allUp(s, "s2")
			s.Eventually("s1 has let the disk go", func() error {
				if s.Mounted("s1", "/srv/db") {
					return fmt.Errorf("the disk is still mounted on the former owner")
				}
				return nil
			})
			checkJournal(s, "s2", lastAcknowledgedOn(s, "s1"))
		},
	}}
}

// lastAcknowledgedOn is the last number that was acknowledged on a node.
func lastAcknowledgedOn(s *stage.Stage, node string) int {
	b, err := os.ReadFile(filepath.Join(s.Lab.NodeDir(node), "var", "said"))
	s.Check(err)
	n := 0
	_, err = fmt.Sscan(string(b), &n)
	s.Check(err)
	return n
}

// lunFailsOver covers the failover of a disk that is a LUN, and the faults specific to LUNs.
func lunFailsOver(s *stage.Stage) {
	s.Create()
	s.Must("s1", "group", "create", "db", "--node", "s1")
	takeLUNs(s)
	s.Must("s1", "resource", "add", "db", "server", "--type", "service", "--needs", "disk", "--looks-alive", "1s", "start="+journalWriter)
	s.Tell("%s", strings.TrimSpace(s.Must("s1", "group", "start", "db")))
	checkJournal(s, "s1", 0)
	s.Kill("s1")
	checkJournal(s, "s2", lastAcknowledgedOn(s, "s1"))
	s.Start("s1")
	allUp(s, "s2")
	hungOwnerWakes(s)
	s.GrowLUN("R", 100<<20) // from 200 MiB
	s.Tell("%s", strings.TrimSpace(s.Must("s1", "group", "move", "db", "--to", "s2")))
	checkJournal(s, "s2", lastAcknowledgedOn(s, "s1"))
	// resize2fs needs a capability that a lab may lack.
	if out, _ := s.Sh("s2", "blockdev --getsize64 $(findmnt -n -o SOURCE /srv/db)"); out != fmt.Sprint(300<<20) {
		s.Fatalf("disk size after the LUN grew = %s, want 300 MiB", out)
	}
	ownerLosesItsPath(s)
	s.Must("s2", "group", "stop", "db")
	s.Must("s2", "group", "remove", "db")
	s.Must("s2", "csv", "enable")
	s.Must("s2", "csv", "add", "LABR0003", "--force") // overwrites the LUN's previous contents
}

// takeLUNs adds a LUN as the group's disk. An empty LUN needs a file system type; a formatted one is used as
// it is, also by another node.
func takeLUNs(s *stage.Stage) {
	add := []string{"resource", "add", "db", "disk", "--type", "disk", "lun=LABR0003", "mount=/srv/db"}
	refused := func(says string, more ...string) {
		if _, err, code := s.Ctl("s1", append(add, more...)...); code == 0 || !strings.Contains(err, says) {
			s.Fatalf("resource add %v: status %d, stderr %q, want a refusal with %q", more, code, err, says)
		}
	}
	refused("is empty: choose a file system")
	s.Must("s1", append(add, "format=ext4")...)
	s.Must("s1", "resource", "remove", "db", "disk")
	refused("is not empty", "format=ext4")
	s.Must("s2", add...)
}

// hungOwnerWakes freezes s2, which owns the LUN, and wakes it after s1 has taken over.
func hungOwnerWakes(s *stage.Stage) {
	s.Hang("s2")
	said := lastAcknowledgedOn(s, "s2")
	checkJournal(s, "s1", said)
	s.Wake("s2")
	s.Eventually("s2 has let the disk go", func() error {
		if s.Mounted("s2", "/srv/db") {
			return fmt.Errorf("the disk is still mounted on the former owner")
		}
		return nil
	})
	if now := lastAcknowledgedOn(s, "s2"); now > said+1 { // one request may have been served before the hang
		s.Fatalf("s2 acknowledged up to %d after waking, want at most one more than %d", now, said)
	}
	allUp(s, "s1")
}

// ownerLosesItsPath cuts only the path from the owner s2 to the LUN. The group must move to s1, and may
// return only once the path is back.
func ownerLosesItsPath(s *stage.Stage) {
	s.Cut("s2", lab.Storage)
	cut := time.Now()
	checkJournal(s, "s1", lastAcknowledgedOn(s, "s2"))
	s.Tell("the group runs on s1 %v after s2 lost its path", time.Since(cut).Round(time.Second))
	events := s.Must("s1", "events")
	s.Tell("%s", events)
	if strings.Contains(events, "failed on s2: it failed to start") {
		s.Fatalf("the group was restarted on a node without a path to its LUN")
	}
	if _, err, code := s.Ctl("s1", "group", "move", "db", "--to", "s2"); code == 0 || !strings.Contains(err, "it has no path to") {
		s.Fatalf("group move to a node without a path: status %d, stderr %q, want a refusal about the path", code, err)
	}
	s.Heal("s2", lab.Storage)
	s.Eventually("the database may go to s2 again", func() error {
		if _, err, code := s.Ctl("s1", "group", "move", "db", "--to", "s2"); code != 0 {
			return fmt.Errorf("status %d: %s", code, err)
		}
		return nil
	})
	checkJournal(s, "s2", lastAcknowledgedOn(s, "s1"))
	allUp(s, "s1")
}
