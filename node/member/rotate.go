package member

import (
	"cmp"
	"context"
	"errors"
	"time"

	"connectrpc.com/connect"
	"google.golang.org/protobuf/proto"

	"quorate/cluster"
	"quorate/cluster/api/apipb"
	pb "quorate/cluster/clusterpb"
	"quorate/cluster/trust"
	"quorate/internal/catalog"
	"quorate/internal/message"
	"quorate/internal/rpcerr"
	"quorate/node/localdb"
)

// checkNewestCATrusted refuses to issue certificates while some node would not accept them.
func checkNewestCATrusted(s *pb.State) error {
	step, waits := cluster.TrustStep(s), cluster.TrustWaits(s)
	if step == nil || step.Retire || len(waits) == 0 {
		return nil
	}
	return rpcerr.Refused(catalog.RotationInProgress.Err(waits[0]))
}

// CertificatesCount waits until all nodes accept certificates of the newest CA. Most CA changes take only
// seconds.
func (m *Member) CertificatesCount(ctx context.Context) error {
	var not error
	err := m.Until(ctx, certificatesTimeout, "new certificates are valid", func(s *pb.State) (bool, error) {
		not = checkNewestCATrusted(s)
		return not == nil, nil
	})
	return cmp.Or(not, err)
}

// rotateTimeout is the timeout for the nodes to complete one step of a CA rotation.
const rotateTimeout = 2 * time.Minute

// certificatesTimeout is how long a request for a certificate waits for a step of a CA rotation.
const certificatesTimeout = 10 * time.Second

// Rotate replaces the CA. It continues an interrupted rotation from its current step.
func (m *Member) Rotate(ctx context.Context, prepare bool, tell Teller) error {
	if err := m.beginRotation(ctx, tell); err != nil {
		return err
	}
	for {
		var step *pb.AuthorityAdvance
		m.DB.View(func(s *pb.State) { step = cluster.TrustStep(s) })
		if step == nil {
			return tell(&apipb.Progress{
				Step: "done", Done: true, Detail: "only certificates of the new CA are valid: administrators need `clusterctl config export` again",
			})
		}
		if step.Retire {
			tell.Say("certificates", "every node starts to use its new certificate")
		} else {
			tell.Say("certificates", "every node gets a certificate of the new CA, and trusts both CAs")
		}
		if err := m.awaitRotationStep(ctx, tell); err != nil {
			return err
		}
		if prepare && !step.Retire {
			return tell(&apipb.Progress{
				Step: "done", Done: true, Detail: "old and new certificates are valid. Now run `clusterctl config export` for each administrator, " +
					"and then `clusterctl trust rotate`, which invalidates the old ones",
			})
		}
		_, err := m.Propose(ctx, &pb.Command{Kind: &pb.Command_AuthorityAdvance{AuthorityAdvance: step}})
		if err != nil && !m.rotationMovedOn(err, step) {
			return err
		}
	}
}

// rotationMovedOn reports whether a step was refused because of a concurrent change: a node was added, or
// another call took the step.
func (m *Member) rotationMovedOn(err error, step *pb.AuthorityAdvance) (moved bool) {
	if _, ok := errors.AsType[*localdb.RefusedError](err); !ok {
		return false
	}
	m.DB.View(func(s *pb.State) { moved = !proto.Equal(step, cluster.TrustStep(s)) || len(cluster.TrustWaits(s)) > 0 })
	return moved
}

// beginRotation creates a new CA, unless a rotation is in progress and some node has the new CA's key.
func (m *Member) beginRotation(ctx context.Context, tell Teller) error {
	var under, lost bool
	var down []string
	m.DB.View(func(s *pb.State) {
		step := cluster.TrustStep(s)
		under = step != nil
		lost = under && !step.Retire
		for _, n := range cluster.SortedNodes(s) {
			if !cluster.Responds(n) {
				down = append(down, n.Name)
			}
			lost = lost && n.Facts.GetTrust().GetSigns() < step.Id
		}
	})
	switch {
	case under && !lost:
		tell.Say("authority", "a new CA exists from an earlier run, which continues now")
		return nil
	case len(down) > 0:
		return rpcerr.Refused(catalog.RotationNeedsAllNodes.Err(message.ListOf(down, ", ")))
	}
	a, err := trust.NewAuthority(m.ID.ClusterID)
	if err != nil {
		return err
	}
	m.Keys.Hold(a)
	add := &pb.AuthorityAdd{Certificate: a.Certificate(), Replaces: m.ID.Authorities()[0]}
	if _, err := m.Propose(ctx, &pb.Command{Kind: &pb.Command_AuthorityAdd{AuthorityAdd: add}}); err != nil {
		return err
	}
	tell.Say("authority", "created a new CA")
	return nil
}

// awaitRotationStep waits until all nodes are ready for the next step.
func (m *Member) awaitRotationStep(ctx context.Context, tell Teller) error {
	var waits []string
	err := m.Until(ctx, rotateTimeout, "all nodes use the new certificates", func(s *pb.State) (bool, error) {
		waits = cluster.TrustWaits(s)
		return len(waits) == 0, nil
	})
	for _, w := range waits {
		tell.Warn("certificates", "%s", w)
	}
	if err != nil && len(waits) > 0 {
		return connect.NewError(connect.CodeDeadlineExceeded, catalog.RotationWaits.Err(waits[0]))
	}
	return err
}
