package agent

import (
	"context"
	"slices"

	"quorate/cluster"
	pb "quorate/cluster/clusterpb"
	"quorate/node/localdb"
	"quorate/resources/vm"
)

// PublishTags copies a VM's tags from its settings to the database, so that the next command can select it by them. If that
// fails, the VM's owner copies them within seconds.
func (a *Agent) PublishTags(ctx context.Context, name string) {
	a.publishTags(ctx, name, func() ([]string, bool) {
		ctx, cancel := context.WithTimeout(ctx, SettingsRead)
		defer cancel()
		folder := a.HomeOf(name)
		s, err := Awaited(ctx, func() (vm.Settings, error) { return vm.Load(folder) })
		return s.Tags, err == nil
	})
}

// publishTags reads the database before the settings: if the tags change in between, the command is refused as stale. Tags that
// are no longer valid, from an earlier release or an editor, are left out.
func (a *Agent) publishTags(ctx context.Context, name string, read func() (tags []string, ok bool)) {
	k, known := &pb.GroupTags{Name: name}, false
	a.DB.View(func(s *pb.State) {
		k.Before, known = slices.Clone(s.Groups[name].GetTags()), s.Groups[name] != nil
	})
	tags, ok := read()
	k.Tags = slices.DeleteFunc(slices.Clone(tags), func(tag string) bool { return cluster.CheckTags(tag) != nil })
	if !known || !ok || slices.Equal(k.Tags, k.Before) {
		return
	}
	if _, err := a.Propose(ctx, &pb.Command{Kind: &pb.Command_GroupTags{GroupTags: k}}); !localdb.IsRefused(err) {
		a.recordResult("tags/"+name, err)
	}
}
