package servers

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"
	"uuid"

	"connectrpc.com/connect"

	"quorate/cluster/api/apipb"
	"quorate/internal/catalog"
	"quorate/internal/rpcerr"
	"quorate/node/link/peer"
	"quorate/node/member"
	"quorate/node/member/validate"
	"quorate/node/storage"
)

// Validate implements the service. Named nodes are enrolled for the validation without consuming their
// secrets. Without names, the cluster's own nodes are validated.
func (h *Handlers) Validate(
	ctx context.Context, r *connect.Request[apipb.ValidateRequest], out *connect.ServerStream[apipb.ValidateUpdate],
) error {
	if err := checkNamed(r.Msg.Nodes); err != nil {
		return err
	}
	portals, err := storage.ReadPortals(r.Msg.Portals)
	if err != nil {
		return err
	}
	disks, err := h.readDisks(r.Msg.Disks)
	if err != nil {
		return err
	}
	release, err := h.validations.take()
	if err != nil {
		return err
	}
	defer release()
	members, done, err := h.toValidate(ctx, r.Msg.Nodes)
	if err != nil {
		return err
	}
	defer done()
	opt := validate.Options{Portals: portals, Disks: disks, Session: uuid.New().String(), Now: time.Now}
	if m := h.member.Current(); m != nil {
		opt.State = m.DB.Clone()
	}
	var sendErr error
	_, err = validate.Run(ctx, members, opt, func(u *apipb.ValidateUpdate) {
		if sendErr == nil {
			sendErr = out.Send(u)
		}
	})
	if err != nil {
		return connect.NewError(connect.CodeInvalidArgument, err)
	}
	return sendErr
}

// readDisks parses the names of kernel LUNs. It refuses them on a cluster member, which would test them over
// the path that its volumes use, and could consume the SAN's notifications meant for those.
func (h *Handlers) readDisks(texts []string) ([]string, error) {
	var out []string
	for _, text := range texts {
		name := strings.TrimSpace(text)
		switch {
		case !strings.HasPrefix(name, "/dev/"):
			return nil, rpcerr.Invalid(catalog.NotAKernelLUN.Err(fmt.Sprintf("%.100q", text)))
		case h.member.Current() != nil:
			return nil, rpcerr.Refused(catalog.KernelLUNTestInCluster.Err(name))
		case !slices.Contains(out, name):
			out = append(out, name)
		}
	}
	if len(out) > validate.MaxDisks {
		return nil, rpcerr.Invalid(catalog.TooManyLUNs.Err(len(out), validate.MaxDisks))
	}
	return out, nil
}

// toValidate returns the nodes to validate: the named ones, or those of the cluster. This node is called
// directly.
func (h *Handlers) toValidate(ctx context.Context, specs []string) (members []validate.Member, done func(), err error) {
	m := h.member.Current()
	if m != nil && len(specs) == 0 {
		return m.ToAsk()
	}
	var closers []func()
	done = func() {
		for _, f := range closers {
			f()
		}
	}
	self := validate.Member{Name: h.server.Opt.Name, Node: member.Asked{Service: member.LocalNode{NodeServiceHandler: h.Local}}}
	named := map[string]string{} // by server name: the --node value that named it
	for _, spec := range specs {
		id := uint64(0)
		if m != nil {
			id = m.MemberNamed(ctx, spec)
		}
		switch {
		case id != 0:
			var one validate.Member
			var end func()
			if one, end, err = m.ToAskOne(id); err == nil {
				members, closers = append(members, one), append(closers, end)
			}
		case h.isSelf(ctx, spec):
			members = append(members, self)
		default:
			var r *peer.Node
			if r, err = h.openEnrolment(ctx, spec); err == nil {
				members = append(members, validate.Member{Name: r.Name, Node: member.Asked{Service: r}})
			}
		}
		if err != nil {
			done()
			return nil, nil, err
		}
		name := members[len(members)-1].Name
		if before := named[name]; before != "" {
			done()
			return nil, nil, sameServer(before, spec, name)
		}
		named[name] = spec
	}
	return members, done, nil
}

var (
	_ validate.Node     = member.Asked{}
	_ validate.Sizer    = member.Asked{}
	_ validate.Surveyor = member.Asked{}
	_ validate.Gossiper = member.Asked{}
	_ validate.Kernel   = member.Asked{}
)
