package cluster

import (
	"cmp"

	"google.golang.org/protobuf/proto"

	pb "quorate/cluster/clusterpb"
	"quorate/internal/catalog"
)

// The default limits of the record.
const (
	defaultRecordDays = 400
	defaultRecordSize = 512 << 20
)

// RecordKeepDays returns for how many days the record keeps an entry.
func RecordKeepDays(s *pb.State) uint32 {
	return cmp.Or(s.GetRecord().GetKeepDays(), defaultRecordDays)
}

// RecordMaxSize returns the space that the record may take on each node, in bytes.
func RecordMaxSize(s *pb.State) int64 { return cmp.Or(s.GetRecord().GetMaxSize(), defaultRecordSize) }

// applyRecord applies commands about the settings of the record.
func (d *Database) applyRecord(c *pb.Command) *pb.Result {
	switch k := c.Kind.(type) {
	case *pb.Command_RecordSet:
		return d.recordSet(c, k.RecordSet)
	case *pb.Command_SyslogRemove:
		return d.syslogRemove(c)
	}
	return nil
}

func (d *Database) recordSet(c *pb.Command, k *pb.RecordSettings) *pb.Result {
	if d.s.Record == nil {
		d.s.Record = &pb.RecordSettings{}
	}
	if k.GetKeepDays() > 0 || k.GetMaxSize() > 0 {
		d.s.Record.KeepDays = cmp.Or(k.KeepDays, d.s.Record.KeepDays)
		d.s.Record.MaxSize = cmp.Or(max(k.MaxSize, 0), d.s.Record.MaxSize)
		d.event(c, "record", catalog.RecordSet.With(RecordKeepDays(d.s), RecordMaxSize(d.s)))
	}
	if k.GetSyslog() != nil {
		d.s.Record.Syslog = proto.CloneOf(k.Syslog)
		d.event(c, "record", catalog.SyslogSet.With(k.Syslog.Server))
	}
	return ok()
}

func (d *Database) syslogRemove(c *pb.Command) *pb.Result {
	server := d.s.GetRecord().GetSyslog()
	if server == nil {
		return notFound(catalog.NoSyslog.With())
	}
	d.s.Record.Syslog = nil
	d.event(c, "record", catalog.SyslogRemoved.With(server.Server))
	return ok()
}
