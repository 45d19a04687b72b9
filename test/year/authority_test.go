package year

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"time"

	"quorate/test/lab"
	"quorate/test/stage"
)

// The lifetimes of docs/reference/security.md. A renewal is due in the last third.
const (
	caLife     = 20 * 365 * day
	accessLife = 365 * day
)

// caRenewal is when the cluster's first CA enters the last third of its life.
func (y *year) caRenewal() time.Time { return y.noon(time.May, 15) }

// firstAccessEnd is when the user's first certificate expires. It is renewed in June, by the new CA.
func (y *year) firstAccessEnd() time.Time { return y.noon(time.October, 5) }

type trustInfo struct {
	Authorities []struct{ ID uint64 }
	Nodes       []struct{ Shows uint64 }
	Waits       []string
}

func (y *year) accessFile() string {
	return filepath.Join(y.home.Lab.AdminConfig(), stage.Cluster+".yaml")
}

func (y *year) addUser() { y.home.run("user add anna --role operator --out " + y.accessFile()) }

// workRemotely uses the access file, which must work on each day without anybody's help.
func (y *year) workRemotely() {
	y.home.MustSh(lab.Admin, y.home.Lab.Program("s1", "clusterctl")+" --cluster "+stage.Cluster+" node list")
}

// certificates returns all that the cluster issues itself, by a description.
func (y *year) certificates() map[string]string {
	files := []string{y.accessFile()}
	for _, node := range y.home.Lab.Nodes() {
		identity := filepath.Join(y.home.stateDir(node), "identity")
		files = append(files, filepath.Join(identity, "node.crt"), filepath.Join(identity, "ca.crt"))
	}
	own, err := y.servedCertificate(consolePort, "")
	y.home.Check(err)
	all := map[string]string{"the console's own certificate": string(own.Raw)}
	for _, file := range files {
		text, err := os.ReadFile(file)
		y.home.Check(err)
		all[file] = string(text)
	}
	return all
}

func (y *year) awaitAuthorities(count int) trustInfo {
	return await(y.home, fmt.Sprintf("%d CAs are trusted", count), "trust show", func(t trustInfo) bool {
		return len(t.Authorities) == count && len(t.Waits) == 0
	})
}

// beginCARenewal passes the day on which the leader creates a new CA by itself. The old one stays, because the user needs it.
func (y *year) beginCARenewal() {
	y.awaitAuthorities(1)
	y.firstCertificates = y.certificates()
	y.liveFor(4)
	y.awaitAuthorities(2)
}

// endCARenewal passes the day on which the last user's certificate of the old CA expires, after which the leader retires that CA.
func (y *year) endCARenewal() {
	newest := y.awaitAuthorities(2).Authorities[1].ID
	y.liveFor(4)
	now := y.awaitAuthorities(1)
	if slices.ContainsFunc(now.Nodes, func(n struct{ Shows uint64 }) bool { return n.Shows != newest }) {
		y.home.Fatalf("trust show = %+v, want only certificates of the CA %d", now, newest)
	}
	y.home.Eventually("all certificates are new", func() error {
		for name, content := range y.certificates() {
			if content == y.firstCertificates[name] {
				return fmt.Errorf("%s is unchanged", name)
			}
		}
		return nil
	})
	y.liveFor(1)
	y.pairSites()
	y.liveFor(1)
}
