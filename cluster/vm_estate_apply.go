package cluster

import (
	"cmp"
	"maps"
	"strings"

	"google.golang.org/protobuf/proto"

	pb "quorate/cluster/clusterpb"
	"quorate/cluster/rules/estatestate"
	"quorate/internal/catalog"
	"quorate/internal/message"
)

// The import of an estate is in the database, and any node may claim its one task. So it outlives its node: the claim ends when that
// node can no longer write, and the next holder continues with the first item that is not finished.

// These limits keep the database small.
const (
	maxEstateSources    = 64
	maxEstateSourceSize = 512 << 10 // bytes, with its decisions
)

// applyEstate applies commands about the sources of VMs, and the import from them.
func (d *Database) applyEstate(c *pb.Command) *pb.Result {
	switch k := c.Kind.(type) {
	case *pb.Command_EstateSourceSet:
		return d.estateSourceSet(c, k.EstateSourceSet)
	case *pb.Command_EstateSourceRemove:
		return d.estateSourceRemove(c, k.EstateSourceRemove.GetName())
	case *pb.Command_EstateChoose:
		return d.estateChoose(k.EstateChoose)
	case *pb.Command_EstateBegin:
		return d.estateBegin(c, k.EstateBegin)
	case *pb.Command_EstateStep:
		return d.estateStep(k.EstateStep)
	case *pb.Command_EstateEnd:
		return d.estateEnd(c, k.EstateEnd)
	}
	return nil
}

func (d *Database) estateSourceSet(c *pb.Command, k *pb.EstateSourceSet) *pb.Result {
	source := d.s.EstateSources[k.Name]
	switch {
	case k.Access.GetAddress() == "":
		return refuse(pb.Code_CODE_INVALID, catalog.SourceAddressUnknown.With(""))
	case source == nil && !k.Add:
		return notFound(catalog.NoSuchSource.With(k.Name))
	case source != nil && k.Add:
		return refuse(pb.Code_CODE_REFUSED, catalog.SourceExists.With(k.Name))
	case source != nil:
		d.moveOrigins(source, &pb.EstateSource{Access: k.Access})
	case len(d.s.EstateSources) >= maxEstateSources:
		return refuse(pb.Code_CODE_REFUSED, catalog.TooManySources.With(maxEstateSources))
	default:
		source = &pb.EstateSource{Name: k.Name}
		if d.s.EstateSources == nil {
			d.s.EstateSources = map[string]*pb.EstateSource{}
		}
		d.s.EstateSources[k.Name] = source
	}
	source.Access = proto.CloneOf(k.Access)
	d.event(c, k.Name, catalog.SourceSet.With(k.Name, k.Access.GetAddress()))
	return ok()
}

// moveOrigins keeps the VMs of a source known as imported when its address changes.
func (d *Database) moveOrigins(from, to *pb.EstateSource) {
	for _, g := range d.s.Groups {
		if id, found := strings.CutPrefix(g.ImportedFrom, estatestate.Origin(from, "")); found {
			g.ImportedFrom = estatestate.Origin(to, id)
		}
	}
}

func (d *Database) estateSourceRemove(c *pb.Command, name string) *pb.Result {
	if d.s.EstateSources[name] == nil {
		return notFound(catalog.NoSuchSource.With(name))
	}
	if readers := estatestate.Readers(d.s, name); len(readers) > 0 {
		return refuse(pb.Code_CODE_REFUSED, catalog.SourceStillRead.With(readers[0], name))
	}
	if d.s.EstateImport.GetSource() == name {
		if res := d.refuseDuringEstateImport(); res != nil {
			return res
		}
		d.s.EstateImport = nil
	}
	delete(d.s.EstateSources, name)
	d.event(c, name, catalog.SourceRemoved.With(name))
	return ok()
}

func (d *Database) estateChoose(k *pb.EstateChoose) *pb.Result {
	source := proto.CloneOf(d.s.EstateSources[k.Source])
	if source == nil {
		return notFound(catalog.NoSuchSource.With(k.Source))
	}
	proto.Merge(source, &pb.EstateSource{Networks: k.Networks, Choices: k.Choices}) // it replaces the entries of maps
	maps.DeleteFunc(source.Networks, func(_, network string) bool { return network == "" })
	maps.DeleteFunc(source.Choices, func(_ string, choice *pb.EstateChoice) bool { return proto.Size(choice) == 0 })
	if proto.Size(source) > maxEstateSourceSize {
		return refuse(pb.Code_CODE_REFUSED, catalog.TooManyDecisions.With(k.Source))
	}
	d.s.EstateSources[k.Source] = source
	return ok()
}

// refuseDuringEstateImport also refuses while the node of a cancelled import is still cleaning up.
func (d *Database) refuseDuringEstateImport() *pb.Result {
	if estatestate.IsOpen(d.s) || estatestate.Task(d.s) != nil {
		return refuse(pb.Code_CODE_REFUSED, catalog.EstateImportInProgress.With(d.s.EstateImport.GetSource()))
	}
	return nil
}

func (d *Database) estateBegin(c *pb.Command, k *pb.EstateImport) *pb.Result {
	if d.s.EstateSources[k.GetSource()] == nil {
		return notFound(catalog.NoSuchSource.With(k.GetSource()))
	}
	if res := d.refuseDuringEstateImport(); res != nil {
		return res
	}
	run := proto.CloneOf(k)
	run.By, run.BegunMs = c.AskedBy, c.AtMs
	d.s.EstateImport = run
	d.event(c, run.Source, catalog.EstateImportBegun.With(run.Source, len(run.Items)))
	return ok()
}

// estateStep is accepted after a cancellation too, because a VM may have been in its last step.
func (d *Database) estateStep(k *pb.EstateStep) *pb.Result {
	run := d.s.EstateImport
	if k.Task == 0 || estatestate.Task(d.s).GetId() != k.Task || int(k.Item) >= len(run.GetItems()) {
		return refuse(pb.Code_CODE_STALE, catalog.NoEstateImport.With())
	}
	item := run.Items[k.Item]
	item.Attempts = max(item.Attempts, k.Attempts)
	item.Uuid = cmp.Or(k.Uuid, item.Uuid)
	item.Imported = item.Imported || k.Imported
	if k.Fault != "" {
		item.Fault, item.CodedFault = k.Fault, k.CodedFault
	}
	if g := d.s.Groups[item.Choice.GetName()]; g != nil && k.Imported {
		g.ImportedFrom = estatestate.Origin(d.s.EstateSources[run.Source], item.Id)
	}
	return ok()
}

func (d *Database) estateEnd(c *pb.Command, k *pb.EstateEnd) *pb.Result {
	task := estatestate.Task(d.s)
	switch {
	case !estatestate.IsOpen(d.s) || k.Task != 0 && k.Task != task.GetId():
		return refuse(pb.Code_CODE_REFUSED, catalog.NoEstateImport.With())
	case k.Task != 0:
		d.closeEstateImport(c, false, k.CodedReason.Text(k.Reason))
	case task != nil:
		return d.taskCancel(c, &pb.TaskCancel{Id: task.Id})
	default:
		d.closeEstateImport(c, true, catalog.CancelledByUser.With(canceller(c)))
	}
	return ok()
}

func (d *Database) closeEstateImport(c *pb.Command, cancelled bool, reason message.Text) {
	if !estatestate.IsOpen(d.s) {
		return
	}
	run := d.s.EstateImport
	run.EndedMs, run.Cancelled = max(c.AtMs, 1), cancelled
	run.Reason, run.CodedReason = d.split(reason)
	imported, _ := estatestate.Count(run)
	d.event(c, run.Source, catalog.EstateImportEnded.With(run.Source, imported, len(run.Items), withReason(reason)))
}
