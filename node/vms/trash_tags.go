package vms

import (
	"context"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"go.yaml.in/yaml/v4"

	"quorate/cluster/access"
	"quorate/host/files/durable"
	"quorate/host/files/trash"
	"quorate/internal/message"
	"quorate/node/member"
	"quorate/resources/vm"
)

// currentTags returns the tags for a VM that comes back from the trash: those that decide who has it now.
func (t trashRestore) currentTags(ctx context.Context, r vm.Revival, earlier []string) (tags []string, warning message.Text) {
	all, caller := t.m.Holders(ctx), t.user
	holders, makers := all.Of(t.entry.UUID), all.MakersOf(t.entry)
	present, err := t.m.SettingsIn(ctx, r.Folder)
	same := err == nil && strings.EqualFold(present.UUID, t.entry.UUID)
	switch byTag := caller.AdministersByTagOnly(); {
	case err == nil && (byTag || same && t.entry.Kind == trash.Replaced):
		return present.Tags, message.Text{}
	case t.entry.Kind == trash.Deleted && byTag:
		return earlier, message.Text{}
	case t.entry.Kind == trash.Deleted: // the VM may have been restored from a backup and handed over since
		holders = slices.DeleteFunc(holders, func(h member.Holder) bool { return h.Tenure == 0 || t.precedes(h) })
		if len(holders) == 0 {
			return earlier, message.Text{}
		}
	case len(makers) > 0:
		earlier, holders = makers[0].Tags, makers
	}
	if caller.AdministersByTagOnly() {
		return caller.AdministeredAmong(earlier), message.Text{}
	}
	return t.m.ConfirmedTags(t.out.Name, earlier, holders)
}

// precedes reports whether a holder is the entry itself, or was deleted before it.
func (t trashRestore) precedes(h member.Holder) bool {
	return h.Deleted != nil && !h.Deleted.Time.After(t.entry.Time)
}

// retag writes the current tags into the settings of a VM that is still in the trash, so that it never exists with earlier ones.
func (t trashRestore) retag(ctx context.Context, r vm.Revival) error {
	unrenamed := vm.Revival{From: r.From, Name: r.Name, Folder: t.m.Agent.Folder(t.entry.Volume, r.Name)}
	settings, text, err := unrenamed.Settings()
	if err != nil {
		return nil //nolint:nilerr // invalid settings give nobody a role
	}
	tags, warning := t.currentTags(ctx, r, settings.Tags)
	if !warning.IsZero() {
		t.addWarnings(warning)
	}
	if slices.Equal(tags, settings.Tags) {
		return nil
	}
	var list yaml.Node
	if err := list.Encode(tags); err != nil {
		return err
	}
	if text, _, err = vm.Amend(unrenamed.Folder, text, func(fields *yaml.Node) { setTags(fields, &list) }); err != nil {
		return err
	}
	path := filepath.Join(r.From, filepath.Base(vm.SettingsPath(unrenamed.Folder)))
	info, err := os.Lstat(path)
	if err != nil {
		return err
	}
	return durable.WriteLike(path, text, info)
}

// setTags sets the tags in the mapping of a VM's settings, whose content alternates between keys and values.
func setTags(fields, list *yaml.Node) {
	for i := 0; i < len(fields.Content); i += 2 {
		if fields.Content[i].Value == "tags" {
			fields.Content[i+1] = list
			return
		}
	}
	fields.Content = append(fields.Content, &yaml.Node{Kind: yaml.ScalarNode, Value: "tags"}, list)
}

// rivalFor returns a VM whose UUID a user with rights by tag would take by a restore, or "". With its own name, a deleted VM yields
// only to one that was highly available after it, so that a copy cannot keep it in the trash.
func (t trashRestore) rivalFor(ctx context.Context, r vm.Revival) string {
	caller := t.user
	if !caller.AdministersByTagOnly() {
		return ""
	}
	holders := t.m.Holders(ctx).Of(t.entry.UUID)
	if slices.ContainsFunc(holders, func(h member.Holder) bool { return h.Folder == r.Folder }) {
		return "" // the VM that is replaced has the UUID already
	}
	asItWas := t.entry.Kind == trash.Deleted && t.out.Name == r.Name && !t.out.Replaces
	for _, h := range holders {
		foreign := !caller.RoleFor(h.Tags).Includes(access.Administrator)
		wasFirst := t.precedes(h) && t.entry.Group != nil
		if h.Deleted == nil && !asItWas || h.Deleted != nil && h.Tenure != 0 && foreign && !wasFirst {
			return h.Name
		}
	}
	return ""
}
