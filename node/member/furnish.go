package member

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"connectrpc.com/connect"
	"google.golang.org/protobuf/proto"

	"quorate/cluster"
	"quorate/cluster/api/apipb"
	pb "quorate/cluster/clusterpb"
	"quorate/cluster/rules/depend"
	"quorate/host/disk/san"
	"quorate/internal/catalog"
	"quorate/internal/input/choice"
	"quorate/internal/message"
	"quorate/internal/message/messagepb"
	"quorate/internal/rpcerr"
	"quorate/node/localdb"
	"quorate/node/member/vacate"
	"quorate/quorum"
)

// setUpStorage gives a new cluster its disks and its quorum.
func (m *Member) setUpStorage(ctx context.Context, r *apipb.CreateRequest, tell Teller) error {
	if err := m.newDisks(ctx, r, tell); err != nil {
		return err
	}
	mode := r.Quorum
	disk := r.Witness
	why := catalog.RequestedByAdministrator.With()
	switch {
	case mode == "" && r.Share != "":
		mode = string(quorum.NodeAndShareMajority)
	case mode == "" && disk != "":
		mode = string(quorum.NodeAndDiskMajority)
	case mode == "":
		var c quorum.Choice
		m.DB.View(func(s *pb.State) { c = quorum.Choose(len(s.Nodes), witnessCandidates(s)) })
		mode = string(c.Mode)
		why = c.CodedWhy.Or(c.Why)
		disk = c.Witness
		if disk == "" {
			m.explainMissingWitness(ctx, tell)
		}
	}
	tell.Say("quorum", "%s: %s", mode, why.String())
	return m.SetQuorum(ctx, WitnessWish{Mode: mode, Disk: disk, Share: r.Share, Force: r.Force}, why)
}

// witnessCandidates returns the disks that could be the witness.
func witnessCandidates(s *pb.State) []quorum.Candidate {
	var out []quorum.Candidate
	for _, d := range s.Disks {
		c := quorum.Candidate{ID: d.Id, Name: d.Name, Size: d.Size, SeenBy: len(d.NodeUrls)}
		switch d.Role {
		case pb.DiskRole_DISK_ROLE_VOLUME:
			c.Unsuitable = "it contains a volume"
		case pb.DiskRole_DISK_ROLE_GROUP:
			c.Unsuitable = "it is a group's disk"
		}
		out = append(out, c)
	}
	slices.SortFunc(out, func(a, b quorum.Candidate) int { return strings.Compare(a.ID, b.ID) })
	return out
}

// DiskNamed finds a disk by its name, ID, serial number or URL.
func DiskNamed(s *pb.State, name string) (*pb.Disk, error) {
	for _, d := range s.Disks {
		if strings.EqualFold(d.Name, name) || IsLUN(name, d.Id, d.Serial, d.Url) {
			return d, nil
		}
	}
	return nil, rpcerr.NotFound(catalog.NoSuchClusterDisk.Err(name))
}

// AddDisks adds one or all of the LUNs that every node sees to the cluster.
func (m *Member) AddDisks(ctx context.Context, which string) (added []*pb.Disk, skipped []string, err error) {
	var nodes []uint64
	names, down := map[uint64]string{}, ""
	m.DB.View(func(s *pb.State) {
		for _, n := range cluster.SortedNodes(s) {
			nodes, names[n.Id] = append(nodes, n.Id), n.Name
			if !cluster.Responds(n) {
				down = n.Name
			}
		}
	})
	if down != "" {
		return nil, nil, rpcerr.Refused(catalog.DiskNeedsAllNodes.Err(down))
	}
	seen, err := m.discoverLUNs(ctx, nodes, names, which)
	if err != nil {
		return nil, nil, err
	}
	found := seen.disks
	holds := seen.holds
	skipped = seen.skipped
	ids := make([]string, 0, len(found))
	for id := range found {
		ids = append(ids, id)
	}
	slices.SortFunc(ids, func(a, b string) int { return strings.Compare(found[a].Url, found[b].Url) })
	for _, id := range ids {
		d := found[id]
		if which != "" && !IsLUN(which, id, d.Serial, d.Url) {
			continue
		}
		if len(d.NodeUrls) < len(nodes) {
			skipped = append(skipped, fmt.Sprintf("%s was not added: only %d of %d nodes see it", d.Url, len(d.NodeUrls), len(nodes)))
			continue
		}
		if which == "" {
			if why := m.checkUnnamedLUN(d, holds[id], seen.overISCSI[id]); why != "" {
				skipped = append(skipped, why)
				continue
			}
		}
		if holds[id] != "" && !m.diskInUse(id) {
			skipped = append(skipped, fmt.Sprintf("%s was added, but it contains %s: to use it for anything else, use --force", d.Url, holds[id]))
		}
		if err := m.addDisk(ctx, d); err != nil {
			return added, skipped, err
		}
		added = append(added, d)
	}
	if which != "" && len(added) == 0 {
		return nil, skipped, rpcerr.NotFound(catalog.LUNNotSeenByAll.Err(which))
	}
	return added, skipped, nil
}

// addDisk records a disk. If it is new, and all nodes reach it through one portal, nodes that are added later log in there too.
func (m *Member) addDisk(ctx context.Context, d *pb.Disk) error {
	portals, hasNewPortal := depend.PortalsOf(d), false
	m.DB.View(func(s *pb.State) {
		hasNewPortal = s.Disks[d.Id] == nil && len(portals) == 1 && !slices.Contains(s.Portals, portals[0])
	})
	if hasNewPortal {
		if _, err := m.Propose(ctx, &pb.Command{Kind: &pb.Command_PortalAdd{PortalAdd: &pb.PortalAdd{Portal: portals[0]}}}); err != nil {
			return err
		}
	}
	_, err := m.Propose(ctx, &pb.Command{Kind: &pb.Command_DiskAdd{DiskAdd: &pb.DiskAdd{Disk: d}}})
	return err
}

// seenLUNs is the LUNs that the nodes see. The maps are by ID.
type seenLUNs struct {
	disks     map[string]*pb.Disk
	holds     map[string]string // the contents
	overISCSI map[string]bool   // a node has logged in to a target with the LUN
	skipped   []string
}

// discoverLUNs asks the nodes for their LUNs or, if which names a kernel device, for that device.
func (m *Member) discoverLUNs(ctx context.Context, nodes []uint64, names map[uint64]string, which string) (seenLUNs, error) {
	seen := seenLUNs{disks: map[string]*pb.Disk{}, holds: map[string]string{}, overISCSI: map[string]bool{}}
	hosts := distinctHosts{}
	device := ""
	if san.OfKernel(which) {
		device = which
	}
	for _, id := range nodes {
		luns, err := m.lunsOf(ctx, id, device)
		if err != nil {
			return seen, catalog.LUNListFailed.Err(names[id], err)
		}
		for _, l := range luns {
			key := l.Id
			if key == "" {
				seen.skipped = append(seen.skipped, fmt.Sprintf("%s was not added: it has no identity (VPD page 0x83)", l.Url))
				continue
			}
			seen.overISCSI[key] = seen.overISCSI[key] || !san.OfKernel(l.Url)
			if m.prefersOtherRoute(l, luns, which) {
				continue
			}
			if err := hosts.add(l, names[id]); err != nil {
				return seen, err
			}
			if seen.disks[key] == nil {
				seen.disks[key] = &pb.Disk{
					Id: key, Serial: l.Serial, Size: l.Size, Url: l.Url, Product: strings.TrimSpace(l.Vendor + " " + l.Product),
					NodeUrls: map[uint64]string{},
				}
			}
			seen.disks[key].NodeUrls[id] = l.Url
			if l.Holds != "" {
				seen.holds[key] = l.Holds
			}
		}
	}
	return seen, nil
}

// diskInUse reports whether the cluster already uses a disk, and thus knows its contents.
func (m *Member) diskInUse(disk string) (is bool) {
	m.DB.View(func(s *pb.State) {
		d := s.Disks[disk]
		is = d != nil && d.Role != pb.DiskRole_DISK_ROLE_AVAILABLE
	})
	return is
}

// targetsOf asks a node, which may be this one, for the targets that it sees, or for one kernel block device.
func (m *Member) targetsOf(ctx context.Context, id uint64, device string) ([]*apipb.SanTarget, error) {
	if id == m.ID.NodeID {
		list, err := m.Server.Targets(ctx, device)
		return TargetsOf(list), err
	}
	r, done, err := m.RemoteTo(id)
	if err != nil {
		return nil, err
	}
	defer done()
	res, err := r.SanList(ctx, connect.NewRequest(&apipb.SanListRequest{Device: device}))
	if err != nil {
		return nil, err
	}
	return res.Msg.Targets, nil
}

// lunsOf returns the LUNs of targetsOf.
func (m *Member) lunsOf(ctx context.Context, id uint64, device string) ([]*apipb.Lun, error) {
	targets, err := m.targetsOf(ctx, id, device)
	if err != nil {
		return nil, err
	}
	var out []*apipb.Lun
	var errs []error
	for _, t := range targets {
		if t.Error != "" {
			errs = append(errs, catalog.IscsiTargetWithCause.Err(t.Iqn, t.Error))
		}
		out = append(out, t.Luns...)
	}
	if len(out) == 0 {
		return nil, errors.Join(errs...)
	}
	return out, nil
}

// WitnessWish is the quorum configuration that an administrator requested.
type WitnessWish struct {
	Mode  string
	Disk  string // the witness disk; empty for the current or else the best one
	Share string // a directory
	Force bool
}

// ReadMode parses the requested quorum mode. It refuses a mode that does not use the named witness, which
// would otherwise be ignored silently.
func ReadMode(w WitnessWish) (quorum.Mode, error) {
	var modes []string
	for _, m := range quorum.Modes() {
		modes = append(modes, string(m))
	}
	name, err := choice.Of(w.Mode, modes)
	if err != nil {
		return "", catalog.QuorumModeInvalid.Err(err)
	}
	mode, err := quorum.ParseMode(name)
	switch {
	case err != nil:
		return "", err
	case w.Disk != "" && !mode.OnDisk():
		return "", catalog.ModeWithoutDisk.Err(mode, w.Disk, quorum.NodeAndDiskMajority)
	case w.Share != "" && !mode.OnShare():
		return "", catalog.ModeWithoutShare.Err(mode, w.Share, quorum.NodeAndShareMajority)
	}
	return mode, nil
}

// SetQuorum changes the quorum mode, and waits until the votes match it.
func (m *Member) SetQuorum(ctx context.Context, w WitnessWish, why message.Text) error {
	qm, err := ReadMode(w)
	if err != nil {
		return connect.NewError(connect.CodeInvalidArgument, err)
	}
	cmd := &pb.QuorumSet{Why: why.String(), CodedWhy: messagepb.Of(why)}
	for i := range pb.QuorumMode_name {
		if cluster.ModeOf(pb.QuorumMode(i)) == string(qm) {
			cmd.Mode = pb.QuorumMode(i)
		}
	}
	end := func(bool) {}
	switch {
	case qm.OnDisk():
		end, err = m.prepareWitness(ctx, w, cmd)
	case qm.OnShare():
		end, err = m.prepareShare(ctx, w.Share, cmd)
	}
	if err != nil {
		return err
	}
	var before *pb.Quorum
	m.DB.View(func(s *pb.State) { before = proto.CloneOf(s.Quorum) })
	_, err = m.Propose(ctx, &pb.Command{Kind: &pb.Command_QuorumSet{QuorumSet: cmd}})
	end(!localdb.IsRefused(err))
	if err != nil {
		return err
	}
	if err := m.waitVotes(ctx); err != nil {
		return err
	}
	m.eraseDroppedWitness(ctx, before)
	return nil
}

// prepareWitness claims and formats the new witness disk, unless it already is the witness, and puts it into
// the command. end ends the claim.
func (m *Member) prepareWitness(ctx context.Context, w WitnessWish, cmd *pb.QuorumSet) (end func(used bool), err error) {
	d, present, err := m.witnessDisk(w.Disk)
	if err != nil {
		return nil, err
	}
	cmd.WitnessDisk = d.Id
	if d.Id == present {
		return func(bool) {}, nil
	}
	// Checked before any write: a disk in use cannot become the witness, even with force.
	if d.Role != pb.DiskRole_DISK_ROLE_AVAILABLE {
		return nil, rpcerr.Refused(catalog.WitnessDiskInUse.Err(d.Name, cluster.RoleOf(d.Role)))
	}
	if d.Size < quorum.MinWitnessSize {
		return nil, rpcerr.Refused(catalog.WitnessDiskTooSmall.Err(d.Name, d.Size>>20, quorum.MinWitnessSize>>20))
	}
	if cmd.Claim, end, err = m.Claim(ctx, d, "witness"); err != nil {
		return nil, err
	}
	err = m.vacate(ctx, d, w.Force, vacate.LoseContent)
	if err == nil {
		err = m.formatWitness(ctx, d, w.Force)
	}
	if err != nil {
		end(false)
		return nil, err
	}
	return end, nil
}

// witnessDisk returns the named disk, or else the current witness, or else the best candidate. present is the
// ID of the current witness.
func (m *Member) witnessDisk(name string) (d *pb.Disk, present string, err error) {
	m.DB.View(func(s *pb.State) {
		present = s.Quorum.WitnessDisk
		if name == "" && present != "" {
			name = present
		}
		if name != "" {
			d, err = DiskNamed(s, name)
			return
		}
		best, rejected := quorum.PickWitness(len(s.Nodes), witnessCandidates(s))
		if best == nil {
			err = rpcerr.Refused(catalog.NoSuitableWitnessDisk.Err(errors.Join(rejected, catalog.AddDiskAdvice.Err())))
			return
		}
		d = s.Disks[best.ID]
	})
	return d, present, err
}

// waitVotes waits until the raft voters match the quorum mode. It works on any node, using the local replica.
func (m *Member) waitVotes(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, joinTimeout)
	defer cancel()
	for {
		changed := m.Raft.Changed()
		standing := m.Standing()
		var e quorum.Electorate
		var voter, former uint64
		m.DB.View(func(s *pb.State) {
			voter, former = s.Quorum.WitnessVoter, s.Quorum.FormerVoter
			e = cluster.ElectorateOf(s, standing.Now, func(id uint64) bool { return id == voter || standing.Here[id] })
		})
		e.Leader = m.LeaderNode()
		have := slices.Sorted(slices.Values(standing.Now.Voters))
		if former == 0 && len(standing.Now.Outgoing) == 0 && slices.Equal(have, quorum.Assign(e).Voters) {
			return nil
		}
		select {
		case <-ctx.Done():
			h := m.Witness.Status(voter)
			return catalog.VotesNotChangedYet.Err(h.State, h.Reason, ctx.Err())
		case <-changed:
		case <-time.After(200 * time.Millisecond):
		}
	}
}

// NodeNamed finds a node by its name.
func (m *Member) NodeNamed(name string) (uint64, error) {
	var found uint64
	m.DB.View(func(s *pb.State) {
		for id, n := range s.Nodes {
			if n.Name == name {
				found = id
			}
		}
	})
	if found == 0 {
		return 0, rpcerr.NotFound(catalog.NoSuchNode.Err(name))
	}
	return found, nil
}
