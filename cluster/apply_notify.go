package cluster

import (
	"maps"

	pb "quorate/cluster/clusterpb"
	"quorate/internal/catalog"
	"quorate/internal/message"
)

// maxNotifyTargets limits the number of notification targets.
const maxNotifyTargets = 32

// notifyAdd adds a notification target, which receives events from now on. The caller has validated its
// address.
func (d *Database) notifyAdd(c *pb.Command, k *pb.NotifyAdd) *pb.Result {
	t := k.Target
	if t == nil || (t.Mail == nil) == (t.Webhook == "") {
		return refuse(pb.Code_CODE_INVALID, catalog.NotifyTargetIncomplete.With())
	}
	if err := CodedCheckNewLabel(d.s, catalog.NounTarget.With(), t.Name, maps.Keys(d.s.Notify)); err != nil {
		return refuse(pb.Code_CODE_INVALID, message.OfError(err))
	}
	if len(d.s.Notify) >= maxNotifyTargets {
		return refuse(pb.Code_CODE_REFUSED, catalog.TooManyNotifyTargets.With(len(d.s.Notify)))
	}
	if d.s.Notify == nil {
		d.s.Notify = map[string]*pb.NotifyTarget{}
	}
	d.event(c, t.Name, catalog.NotifyAdded.With(t.Name))
	t.Id, t.Progress = d.s.NextEvent, &pb.NotifyProgress{Done: d.s.NextEvent}
	d.s.Notify[t.Name] = t
	return ok()
}

func (d *Database) notifyRemove(c *pb.Command, k *pb.NotifyRemove) *pb.Result {
	if d.s.Notify[k.Name] == nil {
		return notFound(catalog.NoSuchNotifyTarget.With(k.Name))
	}
	delete(d.s.Notify, k.Name)
	d.event(c, k.Name, catalog.NotifyRemoved.With(k.Name))
	return ok()
}

// notifyAdvance records which events a target has received. A deposed leader and the new one cannot both
// record progress, because one of them has an outdated revision.
func (d *Database) notifyAdvance(c *pb.Command, k *pb.NotifyAdvance) *pb.Result {
	t := d.s.Notify[k.Name]
	switch {
	case t == nil || t.Id != k.Id || k.Progress == nil:
		return notFound(catalog.NoSuchNotifyTarget.With(k.Name))
	case k.Progress.Revision != t.Progress.GetRevision()+1:
		return stale(catalog.NotifyProgress.With(t.Name), t.Progress.GetRevision()+1, k.Progress.Revision)
	}
	was := t.Progress.GetFailing()
	t.Progress = k.Progress
	switch now := t.Progress.Failing; {
	case was == "" && now != "":
		d.event(c, t.Name, catalog.NotifyFailed.With(t.Name, now))
	case was != "" && now == "":
		d.event(c, t.Name, catalog.NotifyRestored.With(t.Name))
	}
	return ok()
}
