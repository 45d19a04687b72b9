package cluster

import (
	"slices"
	"strings"

	pb "quorate/cluster/clusterpb"
	"quorate/internal/catalog"
	"quorate/internal/message"
	"quorate/resources"
)

// maxQuotas limits the number of quotas, which every node keeps in memory.
const maxQuotas = 1000

// applyQuota applies commands about the quotas of tags.
func (d *Database) applyQuota(c *pb.Command) *pb.Result {
	switch k := c.Kind.(type) {
	case *pb.Command_QuotaSet:
		return d.quotaSet(c, k.QuotaSet)
	case *pb.Command_QuotaRemove:
		return d.quotaRemove(c, k.QuotaRemove)
	case *pb.Command_QuotaReserve:
		return d.quotaReserve(k.QuotaReserve)
	case *pb.Command_QuotaRelease:
		d.dropReservations(func(r *pb.QuotaReservation) bool { return slices.Contains(k.QuotaRelease.Tokens, r.Token) })
		return ok()
	}
	return nil
}

func (d *Database) quotaIndex(tag string) int {
	return slices.IndexFunc(d.s.Quotas, func(q *pb.Quota) bool { return resources.SameLabel(q.Tag, tag) })
}

// quotaSet creates a quota, or changes the limits that the command has.
func (d *Database) quotaSet(c *pb.Command, k *pb.Quota) *pb.Result {
	if k.GetTag() == "" {
		return refuse(pb.Code_CODE_INVALID, catalog.QuotaNeedsTag.With())
	}
	if err := CheckTags(k.Tag); err != nil {
		return refuse(pb.Code_CODE_INVALID, message.OfError(err))
	}
	q := &pb.Quota{Tag: k.Tag}
	switch i := d.quotaIndex(k.Tag); {
	case i >= 0:
		q = d.s.Quotas[i]
	case len(d.s.Quotas) >= maxQuotas:
		return refuse(pb.Code_CODE_REFUSED, catalog.TooManyQuotas.With(maxQuotas))
	default:
		d.s.Quotas = append(d.s.Quotas, q)
		slices.SortFunc(d.s.Quotas, func(a, b *pb.Quota) int { return strings.Compare(a.Tag, b.Tag) })
	}
	if k.MemoryMib != nil {
		q.MemoryMib = k.MemoryMib
	}
	if k.Cpus != nil {
		q.Cpus = k.Cpus
	}
	if k.Disk != nil {
		q.Disk = k.Disk
	}
	if k.Priority != nil {
		q.Priority = k.Priority
	}
	d.event(c, q.Tag, catalog.QuotaSet.With(q.Tag))
	return ok()
}

func (d *Database) quotaRemove(c *pb.Command, k *pb.QuotaRemove) *pb.Result {
	i := d.quotaIndex(k.Tag)
	if i < 0 {
		return refuse(pb.Code_CODE_NOT_FOUND, catalog.NoSuchQuota.With(k.Tag))
	}
	tag := d.s.Quotas[i].Tag
	d.s.Quotas = slices.Delete(d.s.Quotas, i, i+1)
	d.event(c, tag, catalog.QuotaRemoved.With(tag))
	return ok()
}

// quotaReserve only puts reservations in an order. Whether one fits depends on the settings of VMs, which are not in the database.
func (d *Database) quotaReserve(r *pb.QuotaReservation) *pb.Result {
	// A node that was lost can neither complete its operations nor release their reservations.
	d.dropReservations(func(old *pb.QuotaReservation) bool {
		return d.s.Nodes[old.Node].GetState() != pb.NodeState_NODE_STATE_UP
	})
	d.s.QuotaReservations = append(d.s.QuotaReservations, r)
	return ok()
}

func (d *Database) dropReservations(drop func(*pb.QuotaReservation) bool) {
	d.s.QuotaReservations = slices.DeleteFunc(d.s.QuotaReservations, drop)
}
