package settingsbackup

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"quorate/cluster"
	pb "quorate/cluster/clusterpb"
	"quorate/resources"
)

// WithoutRemovedRights returns the backup without the users, directories, peers and replicas that a restore must not bring back, and a
// message about each. The cluster that made the backup lacks them only because somebody has removed them. So they come back only in
// another cluster, whose events reach back to its creation and show that it never had them.
func (b *Backup) WithoutRemovedRights(now *pb.State) (rest *Backup, messages []string) {
	saved := proto.CloneOf(b.State)
	// withheld reports whether the cluster may have removed something that it lacks. Its events begin with one of kindPrefixes.
	withheld := func(what, name, remedy string, kindPrefixes ...string) bool {
		why := "this cluster has removed it"
		switch {
		case b.madeBy(now):
			why = "it was removed after the backup"
		case len(now.Events) > 0 && now.Events[0].Id > 1:
			why = "this cluster is not new, and may have removed it"
		case !hasEvent(now, name, kindPrefixes):
			return false
		}
		messages = append(messages, fmt.Sprintf("the %s %s is not restored, because %s: if it is needed, run %s",
			what, name, why, remedy))
		return true
	}
	userEvents := []string{"user-", "administrator-"}
	for _, name := range slices.Sorted(maps.Keys(saved.Accounts)) {
		if cluster.AccountNamed(now, name) == nil && withheld("user", name, "`clusterctl user add`", userEvents...) {
			delete(saved.Accounts, name)
		}
	}
	if t := saved.Cluster.GetTrust(); t != nil { // access files never come back, but Missing would recommend a new one
		present := onlyNames(now.GetCluster().GetTrust()).Administrators
		t.Administrators = slices.DeleteFunc(t.Administrators, func(a *pb.Administrator) bool {
			has := slices.ContainsFunc(present, func(other *pb.Administrator) bool { return other.User == a.User })
			return !has && withheld("user", a.User, "`clusterctl user add`", userEvents...)
		})
	}
	for _, name := range slices.Sorted(maps.Keys(saved.UserDirectories)) {
		if cluster.UserDirectoryNamed(now, name) == nil && withheld("directory", name, "`clusterctl directory add`", "directory-") {
			delete(saved.UserDirectories, name)
		}
	}
	for _, name := range slices.Sorted(maps.Keys(saved.Peers)) {
		if now.Peers[name] == nil && withheld("peer", name, "`clusterctl replica peer add`", "peer-") {
			delete(saved.Peers, name)
		}
	}
	for _, name := range slices.Sorted(maps.Keys(saved.Replicas)) { // a replica gives its peer the VM's disks, and lets it take the VM over
		switch peer := saved.Replicas[name].Peer; {
		case now.Replicas[name] != nil:
		case saved.Peers[peer] == nil:
			delete(saved.Replicas, name)
		case b.madeBy(now) || hasEvent(now, name, []string{"replica-disabled"}):
			// Another cluster restores it in case of doubt: without it, the VM would start although the peer may run it.
			delete(saved.Replicas, name)
			messages = append(messages, fmt.Sprintf("the replication of %s is not restored, because it was ended: "+
				"if it is needed, run `clusterctl replica enable`", name))
		}
	}
	return &Backup{Version: b.Version, Made: b.Made, Secrets: b.Secrets, State: saved}, messages
}

// madeBy reports whether a cluster has made the backup. Backups of early versions do not have the cluster's ID.
func (b *Backup) madeBy(now *pb.State) bool {
	if id := b.State.Cluster.GetId(); id != "" {
		return id == now.Cluster.GetId()
	}
	return now.Cluster.GetCreatedMs() <= b.Made.UnixMilli()
}

func hasEvent(s *pb.State, subject string, kindPrefixes []string) bool {
	return slices.ContainsFunc(s.Events, func(e *pb.Event) bool {
		return resources.SameLabel(e.Subject, subject) &&
			slices.ContainsFunc(kindPrefixes, func(prefix string) bool { return strings.HasPrefix(e.Kind, prefix) })
	})
}

// ReturningRights describes who gets access to the cluster by a restore of the backup. It is empty if nobody does.
func (b *Backup) ReturningRights(now *pb.State) string {
	var who []string
	for _, step := range accounts(now, b.State) {
		who = append(who, step.What)
	}
	for _, name := range slices.Sorted(maps.Keys(b.State.Peers)) {
		if now.Peers[name] == nil {
			who = append(who, "peer "+name)
		}
	}
	if len(who) == 0 {
		return ""
	}
	return fmt.Sprintf("this is a new cluster, so these get the passwords and roles that they had on %s: %s. Remove those who have lost "+
		"their access since", b.Made.Format("2006-01-02 15:04 MST"), strings.Join(who, ", "))
}
