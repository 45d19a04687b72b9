package servers

import (
	"cmp"
	"context"
	"errors"
	"io/fs"
	"os"
	"strings"

	"connectrpc.com/connect"

	"quorate/cluster/api/apipb"
	pb "quorate/cluster/clusterpb"
	"quorate/host/disk/san"
	"quorate/internal/catalog"
	"quorate/internal/message"
	"quorate/internal/rpcerr"
	"quorate/node/member"
	"quorate/node/member/vacate"
	"quorate/node/member/validate"
	"quorate/quorum"
)

// endCreating records that the creation of the cluster is complete.
func (h *Handlers) endCreating() error {
	if err := os.Remove(h.server.Opt.CreatingPath()); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}

// unfinishedCreation returns this node's membership if the creation of the named cluster is incomplete, and
// nil if the node is not in a cluster. Any other membership is an error.
func (h *Handlers) unfinishedCreation(name string) (*member.Member, error) {
	m := h.member.Current()
	if m == nil {
		return nil, nil
	}
	have := m.ID.ClusterID
	m.DB.View(func(s *pb.State) { have = cmp.Or(s.GetCluster().GetName(), have) })
	id, err := os.ReadFile(h.server.Opt.CreatingPath())
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	if string(id) == m.ID.ClusterID && have == name {
		return m, nil
	}
	return nil, rpcerr.Refused(catalog.AlreadyInCluster.Err(h.server.Opt.Name, have))
}

// checkWitness refuses an unsuitable witness before the cluster is created.
func (h *Handlers) checkWitness(ctx context.Context, r *apipb.CreateRequest, others []*member.Enrollee) error {
	onDisk := r.Quorum != "" && quorum.Mode(r.Quorum).OnDisk()
	switch none := len(r.Portals) == 0 && !san.OfKernel(r.Witness) && !h.server.SAN.HasKernelLUNs(ctx); {
	case none && (r.Witness != "" || onDisk):
		return rpcerr.Invalid(catalog.WitnessNeedsSAN.Err(h.withheldLUNs(ctx)))
	case none || r.Share != "" || r.Quorum != "" && !onDisk:
		return nil
	}
	members := []validate.Member{{Name: h.server.Opt.Name, Node: askedNode{Service: localNode{NodeServiceHandler: h.Local}}}}
	for _, o := range others {
		members = append(members, validate.Member{Name: o.Name, Node: askedNode{Service: o}})
	}
	luns, err := validate.LUNs(ctx, members, r.Portals, r.Witness)
	if err != nil {
		return err
	}
	chosen, err := chosenWitness(luns, len(members), r)
	if refusal, ok := errors.AsType[*connect.Error](err); ok {
		return connect.NewError(refusal.Code(), catalog.OneAfterAnother.Err(refusal.Unwrap(), h.withheldLUNs(ctx)))
	}
	if err != nil || chosen == nil || r.Force {
		return err
	}
	lun, err := h.server.SAN.Open(ctx, chosen.LUN.Url, "format")
	if err != nil {
		return catalog.WitnessLUNUnopened.Err(chosen.LUN.Url, err)
	}
	defer lun.Close()
	o, err := vacate.Look(ctx, lun, "")
	if err == nil {
		err = o.Guarded(lun)
	}
	if err == nil && !o.Free() {
		err = rpcerr.Refused(catalog.WitnessLUNOccupied.Err(chosen.LUN.Url, o))
	}
	return err
}

// withheldLUNs returns a line for each LUN that this node's kernel has but does not offer, to append to a refusal.
func (h *Handlers) withheldLUNs(ctx context.Context) string {
	var lines strings.Builder
	targets, _ := h.server.SAN.List(ctx) // the refusal stands without the lines
	for _, t := range targets {
		for _, why := range t.Withheld {
			lines.WriteString("\nthis node does not offer " + why)
		}
	}
	return lines.String()
}

// chosenWitness returns the LUN that will be the witness, or nil if there will be none.
func chosenWitness(luns []validate.Shown, nodes int, r *apipb.CreateRequest) (*validate.Shown, error) {
	id := ""
	var all []quorum.Candidate
	var seen []string
	for _, l := range luns {
		all, seen = append(all, l.Candidate), append(seen, l.LUN.Url)
		if member.IsLUN(r.Witness, l.ID, l.LUN.Serial, l.LUN.Url) {
			id = l.ID
		}
	}
	switch {
	case r.Witness != "" && id == "" && strings.HasPrefix(strings.ToLower(r.Witness), "cluster disk "):
		return nil, nil // a name that the disk gets when the cluster exists
	case r.Witness != "" && id == "":
		return nil, rpcerr.NotFound(catalog.WitnessLUNUnseen.Err(r.Witness, message.ListOf(seen, ", ")))
	case r.Witness == "" && r.Quorum == "":
		id = quorum.Choose(nodes, all).Witness
	case r.Witness == "":
		best, rejected := quorum.PickWitness(nodes, all)
		if best == nil {
			return nil, rpcerr.Refused(catalog.NoSuitableWitnessLUN.Err(errors.Join(rejected, catalog.CreateLUNAdvice.Err())))
		}
		id = best.ID
	}
	for i := range luns {
		if luns[i].ID == id {
			return &luns[i], nil
		}
	}
	return nil, nil
}
