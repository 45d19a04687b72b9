package users

import (
	"context"
	"strings"

	"connectrpc.com/connect"

	"quorate/cluster"
	"quorate/cluster/access"
	"quorate/cluster/api/apipb"
	pb "quorate/cluster/clusterpb"
	"quorate/internal/catalog"
	"quorate/internal/rpcerr"
	"quorate/node/member"
	"quorate/node/provision/quota"
)

// QuotaList implements the service.
func (h *Handlers) QuotaList(
	ctx context.Context, _ *connect.Request[apipb.QuotaListRequest],
) (*connect.Response[apipb.QuotaListResponse], error) {
	caller := access.CallerOf(ctx)
	shows := func(tag string) bool {
		return caller.Role != access.TagUser || caller.RoleFor([]string{tag}).Includes(access.Reader)
	}
	return h.member.Respond(func(m *member.Member) (*apipb.QuotaListResponse, error) {
		all, err := quota.List(ctx, m, shows)
		return &apipb.QuotaListResponse{Quotas: quotaInfos(all)}, err
	})
}

func quotaInfos(all []quota.Usage) (infos []*apipb.QuotaInfo) {
	for _, u := range all {
		info := &apipb.QuotaInfo{
			Tag: u.Quota.Tag, MemoryMib: u.Quota.GetMemoryMib(), Cpus: u.Quota.GetCpus(), Disk: u.Quota.GetDisk(),
			Priority: cluster.PriorityOf(pb.Priority_PRIORITY_HIGH),
			Vms:      uint32(u.VMs), UsedMemoryMib: u.Used.MemoryMiB, UsedCpus: u.Used.CPUs, UsedDisk: u.Used.Disk,
		}
		if u.Quota.Priority != nil {
			info.Priority = cluster.PriorityOf(*u.Quota.Priority)
		}
		infos = append(infos, info)
	}
	return infos
}

// QuotaSet implements the service.
func (h *Handlers) QuotaSet(ctx context.Context, r *connect.Request[apipb.QuotaSetRequest]) (*connect.Response[apipb.QuotaInfo], error) {
	set, err := quotaOf(r.Msg)
	if err != nil {
		return nil, err
	}
	return h.member.Respond(func(m *member.Member) (*apipb.QuotaInfo, error) {
		usage, err := quota.Set(ctx, m, set)
		if err != nil {
			return nil, err
		}
		return quotaInfos([]quota.Usage{usage})[0], nil
	})
}

func quotaOf(r *apipb.QuotaSetRequest) (*pb.Quota, error) {
	if min(r.GetMemoryMib(), r.GetCpus(), r.GetDisk()) < 0 {
		return nil, rpcerr.Invalid(catalog.LimitNegative.Err(min(r.GetMemoryMib(), r.GetCpus(), r.GetDisk())))
	}
	set := &pb.Quota{Tag: strings.TrimSpace(r.Tag), MemoryMib: r.MemoryMib, Cpus: r.Cpus, Disk: r.Disk}
	if r.Priority != nil {
		priority, err := cluster.ParsePriority(strings.ToLower(strings.TrimSpace(*r.Priority)))
		if err != nil {
			return nil, connect.NewError(connect.CodeInvalidArgument, err)
		}
		set.Priority = &priority
	}
	return set, nil
}

// QuotaRemove implements the service.
func (h *Handlers) QuotaRemove(
	ctx context.Context, r *connect.Request[apipb.QuotaRemoveRequest],
) (*connect.Response[apipb.QuotaRemoveResponse], error) {
	return h.member.Respond(func(m *member.Member) (*apipb.QuotaRemoveResponse, error) {
		_, err := m.Propose(ctx, &pb.Command{Kind: &pb.Command_QuotaRemove{QuotaRemove: &pb.QuotaRemove{Tag: strings.TrimSpace(r.Msg.Tag)}}})
		return &apipb.QuotaRemoveResponse{}, err
	})
}
