package cluster

import (
	"maps"

	pb "quorate/cluster/clusterpb"
)

// maxNotifyTargets limits the number of notification targets.
const maxNotifyTargets = 32

// notifyAdd adds a notification target, which receives events from now on. The caller has validated its
// address.
func (d *Database) notifyAdd(c *pb.Command, k *pb.NotifyAdd) *pb.Result {
	t := k.Target
	if t == nil || (t.Mail == nil) == (t.Webhook == "") {
		return refuse(pb.Code_CODE_INVALID, "a notification target needs either a mail server or a webhook")
	}
	if err := CheckNewLabel(d.s, "target", t.Name, maps.Keys(d.s.Notify)); err != nil {
		return refuse(pb.Code_CODE_INVALID, "%v", err)
	}
	if len(d.s.Notify) >= maxNotifyTargets {
		return refuse(pb.Code_CODE_REFUSED, "there are %d notification targets, which is the limit: remove one with `clusterctl notify remove`",
			len(d.s.Notify))
	}
	if d.s.Notify == nil {
		d.s.Notify = map[string]*pb.NotifyTarget{}
	}
	d.event(c, Info, "notify-added", t.Name, "%s gets notifications from now on", t.Name)
	t.Id, t.Progress = d.s.NextEvent, &pb.NotifyProgress{Done: d.s.NextEvent}
	d.s.Notify[t.Name] = t
	return ok()
}

func (d *Database) notifyRemove(c *pb.Command, k *pb.NotifyRemove) *pb.Result {
	if d.s.Notify[k.Name] == nil {
		return notFound("target", k.Name)
	}
	delete(d.s.Notify, k.Name)
	d.event(c, Info, "notify-removed", k.Name, "%s gets no more notifications", k.Name)
	return ok()
}

// notifyAdvance records which events a target has received. A deposed leader and the new one cannot both
// record progress, because one of them has an outdated revision.
func (d *Database) notifyAdvance(c *pb.Command, k *pb.NotifyAdvance) *pb.Result {
	t := d.s.Notify[k.Name]
	switch {
	case t == nil || t.Id != k.Id || k.Progress == nil:
		return notFound("target", k.Name)
	case k.Progress.Revision != t.Progress.GetRevision()+1:
		return stale("the progress of "+t.Name, t.Progress.GetRevision()+1, k.Progress.Revision)
	}
	was := t.Progress.GetFailing()
	t.Progress = k.Progress
	switch now := t.Progress.Failing; {
	case was == "" && now != "":
		d.event(c, Warning, "notify-failed", t.Name, "notifications do not reach %s, and are sent again until they do: %s", t.Name, now)
	case was != "" && now == "":
		d.event(c, Info, "notify-restored", t.Name, "notifications reach %s again", t.Name)
	}
	return ok()
}
