package vms

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"

	"quorate/cluster"
	"quorate/cluster/api/apipb"
	pb "quorate/cluster/clusterpb"
	"quorate/cluster/effect"
	"quorate/internal/catalog"
	"quorate/internal/rpcerr"
	"quorate/node/member"
	"quorate/node/preview"
	"quorate/resources/vm"
	"quorate/resources/vm/changes"
	"quorate/resources/vm/vmsetting"
)

// checkChange makes the checks of a change that need the cluster.
func checkChange(m *member.Member, name, folder string, was, next vm.Settings, c changes.Change) error {
	return cmp.Or(mayChange(m, name, folder, was, next), mayChangeDisks(m, name, folder, was, next, c), checkNewNICs(m, was, next))
}

// checkNewNICs refuses a VLAN that no start could give a NIC.
func checkNewNICs(m *member.Member, was, next vm.Settings) (err error) {
	for _, n := range next.Networks {
		isOld := slices.ContainsFunc(was.Networks, func(old vm.Network) bool { return old.Name == n.Name && old.VLAN == n.VLAN })
		if !isOld && err == nil {
			m.DB.View(func(s *pb.State) { err = cluster.CheckVLAN(s, n.Name, uint32(n.VLAN)) })
		}
	}
	if err != nil {
		return rpcerr.Refused(err)
	}
	return nil
}

// previewChange is ChangeMachine up to its first write.
func previewChange(ctx context.Context, m *member.Member, name, folder string, c changes.Change) error {
	mc, err := m.RunningMachine(ctx, name)
	if err != nil {
		return err
	}
	done, err := m.AdmitGrowth(ctx, name, mc, c)
	if err != nil {
		return err
	}
	defer done()
	_, err = changes.Run(ctx, m.Agent.Host, folder, mc, c, func(was, next vm.Settings) error {
		if err := checkChange(m, name, folder, was, next, c); err != nil {
			return err
		}
		preview.Add(ctx, settingEffects(name, was, next)...)
		if removal, is := c.(changes.RemoveDisk); is && removal.Delete {
			for _, d := range was.Disks {
				if !slices.Contains(next.Disks, d) {
					m.DB.View(func(s *pb.State) { preview.Add(ctx, effect.Discarded(s, name, catalog.EffectFile.With(d.Path))) })
				}
			}
		}
		if known := m.Agent.Known(name); known && !slices.Equal(was.Tags, next.Tags) { // the schedules and rights follow from the tags
			tags := &pb.GroupTags{Name: name, Tags: next.Tags}
			m.DB.View(func(s *pb.State) { tags.Before = slices.Clone(s.Groups[name].GetTags()) })
			_, _ = m.Propose(ctx, &pb.Command{Kind: &pb.Command_GroupTags{GroupTags: tags}}) // its refusal does not fail the real change
		}
		return preview.Stop(ctx)
	})
	if errors.Is(err, changes.ErrRefused) {
		return rpcerr.Refused(err)
	}
	return err
}

// settingEffects lists what differs between two versions of a VM's settings.
func settingEffects(name string, was, next vm.Settings) (effects []*apipb.EffectInfo) {
	machine := effect.VM(name)
	for _, d := range changes.AllDifferences(was, next) {
		setting, isRow := vmsetting.ByKey(d.Setting)
		kind, device, _ := strings.Cut(strings.Replace(d.Setting, "card ", "NIC ", 1), " ")
		switch {
		case d.Setting == "tags":
			for _, tag := range was.Tags {
				if !slices.Contains(next.Tags, tag) {
					effects = append(effects, machine.Part(effect.Removed, "tag", tag))
				}
			}
			for _, tag := range next.Tags {
				if !slices.Contains(was.Tags, tag) {
					effects = append(effects, machine.Part(effect.Added, "tag", tag))
				}
			}
		case isRow:
			effects = append(effects, machine.Setting(cmp.Or(setting.Label, d.Setting), d.Now, d.Next))
		case d.Next == "":
			effects = append(effects, machine.Part(effect.Removed, kind, device))
		case d.Now == "":
			effects = append(effects, machine.Part(effect.Added, kind, d.Next))
		default:
			effects = append(effects, machine.Setting(kind+" "+device, d.Now, d.Next))
		}
	}
	return effects
}
