package sites

import (
	"context"
	"os"
	"path/filepath"
	"slices"

	"quorate/internal/catalog"
	"quorate/node/member"
	"quorate/protection"
	"quorate/resources/vm"
)

// withCurrentTags is like fromPoint, but an earlier restore point brings back no earlier tags: the VM gets those of the newest one. If
// the settings of the copy here were changed while it was the standby, a tag gives a role only if both sites agree on it.
func (k *vmBuilder) withCurrentTags(ctx context.Context, point protection.Point, folder string) (vm.FromPoint, error) {
	p, err := k.fromPoint(ctx, point, folder)
	if err == nil {
		p, err = k.withPermittedFiles(p)
	}
	if err != nil {
		return p, err
	}
	original, err := p.Original()
	if err != nil {
		return p, err
	}
	tags, readable := k.newestTags(ctx, folder)
	holders := []member.Holder{{Tags: tags}}
	if !readable { // a failover to an earlier restore point must work although the newest is damaged
		tags, holders = original.Tags, nil
	} else if local, changed := k.changedWhileStandby(ctx); changed {
		holders = append(holders, member.Holder{Tags: local.Tags})
	}
	tags, warning := k.m.ConfirmedTags(filepath.Base(folder), tags, holders)
	if !warning.IsZero() {
		k.reportStep(catalog.StepWarning.With(warning))
	}
	if slices.Equal(tags, original.Tags) {
		return p, nil
	}
	return p.WithSettings(func(s vm.Settings) (vm.Settings, error) {
		s.Tags = tags
		return s, nil
	})
}

func (k *vmBuilder) newestTags(ctx context.Context, folder string) (tags []string, readable bool) {
	newest, err := k.point(ctx, "")
	if err != nil {
		return nil, false
	}
	p, err := k.fromPoint(ctx, newest, folder)
	if err != nil {
		return nil, false
	}
	settings, err := p.Original()
	return settings.Tags, err == nil
}

// changedWhileStandby returns the settings of this cluster's earlier copy of the VM, and whether they were written after the VM had left.
func (k *vmBuilder) changedWhileStandby(ctx context.Context) (vm.Settings, bool) {
	name := k.replica.Machine
	volume, _ := k.m.Find(name, "") // a volume that cannot be searched does not hold up a failover
	if volume == "" {
		return vm.Settings{}, false
	}
	folder := k.m.Agent.Folder(volume, name)
	settings, err := k.m.SettingsIn(ctx, folder)
	if err != nil {
		return settings, false
	}
	info, err := os.Stat(vm.SettingsPath(folder))
	return settings, err == nil && info.ModTime().UnixMilli() > k.replica.SinceMs
}
