package estate

import (
	"context"
	"maps"
	"os"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"

	"quorate/cluster/api/apipb"
	pb "quorate/cluster/clusterpb"
	"quorate/internal/catalog"
	"quorate/internal/message"
	"quorate/internal/rpcerr"
	"quorate/node/agent"
	"quorate/node/member"
	"quorate/resources/vm"
)

// volumeTimeout is how long a volume may take to respond until it is left out.
const volumeTimeout = 10 * time.Second

// observe collects the situation of a source.
func (h Handlers) observe(ctx context.Context, m *member.Member, name string, cached bool) (s *situation, err error) {
	s = &situation{
		networks: map[string]string{}, names: map[string]bool{}, identities: map[string]string{}, free: map[string]int64{},
		unfinished: map[string]*pb.EstateItem{},
	}
	if s.source, err = sourceNamed(m, name); err != nil {
		return nil, err
	}
	if s.reading, err = h.Readings.of(ctx, m, s.source, cached); err != nil {
		return nil, err
	}
	s.state = m.Agent.CloneAfterHandovers()
	s.observeNetworks(m)
	s.observeVolumes(ctx, m)
	for group := range s.state.Groups {
		s.names[strings.ToLower(group)] = true
	}
	machines, err := m.Agent.Identities()
	if err != nil {
		return nil, err
	}
	for machine, place := range machines {
		s.identities[strings.ToLower(place.UUID)] = machine
		for _, card := range place.Networks {
			s.identities[strings.ToLower(card.MAC)] = machine
		}
	}
	for _, item := range s.state.EstateImport.GetItems() {
		_, responds := s.free[item.Choice.Volume]
		if s.state.EstateImport.Source == name && responds && !item.Imported && hasAppeared(m, item) {
			s.unfinished[item.Id] = item
		}
	}
	return s, nil
}

// hasAppeared reports whether an earlier attempt has completed the directory of an item.
func hasAppeared(m *member.Member, item *pb.EstateItem) bool {
	if item.Uuid == "" {
		return false
	}
	settings, err := vm.Load(m.Agent.Folder(item.Choice.Volume, item.Choice.Name))
	return err == nil && settings.UUID == item.Uuid
}

// observeNetworks maps a network without a decision to the one with its name. A VLAN always needs a decision.
func (s *situation) observeNetworks(m *member.Member) {
	for _, found := range s.reading.VMs {
		for _, card := range found.Machine.Cards {
			label := networkLabel(card)
			if _, known := s.networks[label]; known {
				continue
			}
			wanted := s.source.Networks[label]
			if wanted == "" && card.VLAN == 0 {
				wanted = card.Network
			}
			s.networks[label] = ""
			if wanted != "" {
				s.networks[label], _ = m.NetworkFor(wanted) // one that does not exist needs a decision
			}
		}
	}
}

func (s *situation) observeVolumes(ctx context.Context, m *member.Member) {
	ctx, cancel := context.WithTimeout(ctx, volumeTimeout)
	defer cancel()
	var mu sync.Mutex
	var all sync.WaitGroup
	for name, v := range s.state.Volumes {
		if state := v.Status[m.ID.NodeID].GetState(); state != "direct" && state != "redirected" {
			continue
		}
		all.Go(func() {
			free, spaceErr := agent.Awaited(ctx, m.Agent.Bin(name).SpaceForCopies)
			entries, listErr := agent.Awaited(ctx, func() ([]os.DirEntry, error) { return os.ReadDir(m.Agent.Folder(name, "")) })
			if spaceErr != nil || listErr != nil {
				return
			}
			mu.Lock()
			defer mu.Unlock()
			s.free[name] = free
			for _, entry := range entries {
				s.names[strings.ToLower(entry.Name())] = true
			}
		})
	}
	all.Wait()
}

// shortVLAN matches the VLAN in NAME@VLAN, which is how `vm import` names a former network.
var shortVLAN = regexp.MustCompile(`@0*([0-9]+)$`)

// checkNetworks returns decisions about networks by their labels, with the names as the cluster has them.
func (s *situation) checkNetworks(m *member.Member, typed []*apipb.EstateNetwork) (checked map[string]string, err error) {
	const maxNamed = 20
	labels := slices.Sorted(maps.Keys(s.networks))
	checked = map[string]string{}
	for _, n := range typed {
		at := slices.Index(labels, n.From)
		if at < 0 {
			wanted := shortVLAN.ReplaceAllString(strings.TrimSpace(n.From), " (VLAN $1)")
			at = slices.IndexFunc(labels, func(label string) bool { return strings.EqualFold(label, wanted) })
		}
		if at < 0 {
			return nil, rpcerr.Invalid(catalog.NoSuchSourceNetwork.Err(n.From, message.ListOf(labels[:min(len(labels), maxNamed)], ", ")))
		}
		checked[labels[at]] = ""
		if n.Network == "" {
			continue
		}
		if checked[labels[at]], err = m.NetworkFor(n.Network); err != nil {
			return nil, err
		}
	}
	return checked, nil
}
