package checker

import (
	"context"
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	"quorate/cluster"
	pb "quorate/cluster/clusterpb"
	"quorate/internal/catalog"
	"quorate/internal/message"
	"quorate/internal/message/messagepb"
	"quorate/node/agent"
	"quorate/protection"
	"quorate/protection/store"
	"quorate/resources/vm"
)

// replicaReports returns the commands for the replicas of other sites whose results differ from the database.
func (c *checker) replicaReports(s *pb.State) (commands []*pb.Command) {
	byPeer := map[string]map[string]*pb.ReplicaCheck{}
	for name, r := range s.Replicas {
		peer := s.Peers[r.Peer]
		if r.Role != pb.ReplicaRole_REPLICA_ROLE_STANDBY || r.Point == nil || peer == nil {
			continue
		}
		// After a planned failover, Point is the one that this site has sent last. Until one comes back, a failover would start the
		// copy that has stayed here, and the replica counts as not checked.
		if r.LocalNewest && s.Groups[name] != nil {
			continue
		}
		fault, known := c.replicaFault(s, r, peer)
		found := &pb.ReplicaCheck{Generation: r.Generation}
		found.Fault, found.CodedFault = messagepb.Split(fault)
		if !known || proto.Equal(found, r.Check) {
			continue
		}
		if byPeer[r.Peer] == nil {
			byPeer[r.Peer] = map[string]*pb.ReplicaCheck{}
		}
		byPeer[r.Peer][name] = found
	}
	for _, peer := range slices.Sorted(maps.Keys(byPeer)) {
		checks := &pb.ReplicaChecks{Peer: peer, Machines: byPeer[peer]}
		commands = append(commands, &pb.Command{Kind: &pb.Command_ReplicaChecks{ReplicaChecks: checks}})
	}
	return commands
}

func (c *checker) replicaFault(s *pb.State, r *pb.Replica, peer *pb.Peer) (_ message.Text, known bool) {
	volume := s.Volumes[peer.Volume]
	if volume == nil {
		return catalog.ReplicaVolumeGone.With(peer.Volume, peer.Name, s.Cluster.Name), true
	}
	if !c.reaches(volume) {
		return catalog.ReplicaVolumeAway.With(peer.Volume), volume.Status[c.m.ID.NodeID].GetState() != "paused"
	}
	standby := standby{c: c, machine: r.Machine, peer: peer.Name, volume: peer.Volume}
	got, known := latest(c.probes, check[bool]{
		key: fmt.Sprintf("replica %q %q %d", r.Machine, peer.Volume, r.Generation), lane: "replicas " + peer.Volume, every: localEvery,
		run: func(ctx context.Context) (bool, message.Text) {
			if err := standby.check(ctx); err != nil {
				return false, message.OfError(err)
			}
			return true, message.Text{}
		},
	})
	return got.fault, known
}

// standby is a VM that this cluster keeps for a peer.
type standby struct {
	c                     *checker
	machine, peer, volume string
}

// check goes through what a failover to the newest restore point needs: its settings, the space for its disks, and a node.
func (r standby) check(ctx context.Context) error {
	st := store.New(store.Options{Dir: filepath.Join(r.c.m.Agent.Folder(r.volume, agent.ReplicasFolder), r.peer)})
	points, err := st.List(ctx, r.machine)
	if len(points) == 0 && err == nil {
		return catalog.ReplicaWithoutPoints.Err()
	} else if len(points) == 0 {
		return err
	}
	newest := points[len(points)-1]
	files, err := st.Files(ctx, store.Reading{Machine: r.machine, ID: newest.ID})
	if err != nil {
		return err
	}
	folder := r.c.m.Agent.Folder(r.volume, r.machine)
	settings, err := vm.FromPoint{Folder: folder, Files: files}.Original()
	if err != nil {
		return err
	}
	if old, err := vm.Load(folder); err == nil && old.UUID != settings.UUID {
		return catalog.DirectoryHasNamesake.Err(folder, r.machine)
	}
	if err := r.checkSpace(ctx, st, newest); err != nil {
		return err
	}
	if model := namedCPUModel(settings); model != "" {
		if has, err := r.c.knowsCPUModel(ctx, model); err != nil {
			return err
		} else if !has {
			return catalog.NodeLacksCPUModel.Err(r.c.m.ID.NodeName, model)
		}
	}
	r.c.m.DB.View(func(s *pb.State) { err = r.checkNodes(s, settings) })
	return err
}

// checkSpace reads the maps of the disks only if their full sizes do not fit.
func (r standby) checkSpace(ctx context.Context, st *store.Store, point protection.Point) (err error) {
	var free, needed int64
	r.c.m.DB.View(func(s *pb.State) { free = s.Volumes[r.volume].GetFree() })
	for _, d := range point.Disks {
		needed += d.Size
	}
	if needed <= free || free == 0 { // a volume reports its space a moment after it was added; a full one is a problem by itself
		return nil
	}
	if needed, err = st.DataSize(ctx, store.Reading{Machine: r.machine, ID: point.ID}); err == nil && needed > free {
		return catalog.ReplicaLacksSpace.Err(needed, r.volume)
	}
	return err
}

func (r standby) checkNodes(s *pb.State, settings vm.Settings) error {
	g := &pb.Group{
		Name: r.machine, Type: cluster.TypeVM, Volume: r.volume, MemoryMib: uint64(settings.MemoryMiB), Cpus: uint32(settings.CPUs),
		Cards: agent.CardsOf(settings),
	}
	placement := cluster.ExplainGroup(s, g, time.Now())
	node := s.Nodes[placement.Node]
	if node == nil {
		return placement.Explain().Err()
	}
	if lacks := cluster.DevicesLacking(s, g, node); !lacks.IsZero() {
		return lacks.Err()
	}
	types := node.Facts.GetMachineTypes()
	isVersioned := strings.Contains(settings.MachineType, ".") // nodes do not report aliases such as q35
	if types != nil && isVersioned && !slices.Contains(slices.Concat(types.Current, types.Deprecated), settings.MachineType) {
		return catalog.MachineTypeLacking.Err(message.ListOf([]string{node.Name}, ", "), settings.MachineType)
	}
	return nil
}
