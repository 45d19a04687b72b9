package cluster

import (
	"time"

	"google.golang.org/protobuf/proto"

	pb "quorate/cluster/clusterpb"
	"quorate/internal/catalog"
)

// applyServers applies commands about what all servers share: the settings of their systems, their UPS, and their consoles' certificate.
func (d *Database) applyServers(c *pb.Command) *pb.Result {
	switch k := c.Kind.(type) {
	case *pb.Command_ServerSettingsSet:
		d.s.ServerSettings = proto.CloneOf(k.ServerSettingsSet)
		d.event(c, d.s.GetCluster().GetName(), catalog.ServerSettingsSet.With())
		return ok()
	case *pb.Command_UpsSet:
		return d.upsSet(c, k.UpsSet)
	case *pb.Command_SigningRequestSet:
		d.s.SigningRequest = nil
		if k.SigningRequestSet.GetKey() != "" {
			d.s.SigningRequest = proto.CloneOf(k.SigningRequestSet)
		}
		return ok()
	case *pb.Command_ConsoleCertificateSet:
		return d.consoleCertificateSet(c, k.ConsoleCertificateSet)
	}
	return nil
}

func (d *Database) upsSet(c *pb.Command, k *pb.Ups) *pb.Result {
	switch {
	case k.GetAddress() != "":
		d.s.Ups = proto.CloneOf(k)
		d.event(c, d.s.GetCluster().GetName(), catalog.UPSSet.With(k.Address))
	case d.s.Ups == nil:
		return notFound(catalog.NoUPS.With())
	default:
		d.event(c, d.s.GetCluster().GetName(), catalog.UPSRemoved.With(d.s.Ups.Address))
		d.s.Ups = nil
	}
	return ok()
}

func (d *Database) consoleCertificateSet(c *pb.Command, k *pb.ConsoleCertificateSet) *pb.Result {
	old := d.s.ConsoleCertificate
	if k.GetRenews() != "" && k.Renews != old.GetChain() {
		return refuse(pb.Code_CODE_STALE, catalog.ConsoleCertificateChanged.With())
	}
	next := proto.CloneOf(k.GetCertificate())
	d.s.ConsoleCertificate = next
	switch {
	case next.GetChain() == old.GetChain():
	case next == nil:
		d.event(c, d.s.GetCluster().GetName(), catalog.ConsoleCertificateRemoved.With())
	default:
		until := time.UnixMilli(next.UntilMs).UTC().Format(time.DateOnly)
		d.event(c, d.s.GetCluster().GetName(), catalog.ConsoleCertificateSet.With(until))
	}
	if next != nil && next.Key == d.s.SigningRequest.GetKey() {
		d.s.SigningRequest = nil
	}
	return ok()
}
