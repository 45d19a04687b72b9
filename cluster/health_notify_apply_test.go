package cluster

import (
	"testing"

	pb "quorate/cluster/clusterpb"
	"quorate/internal/catalog"
)

const chatWebhook = "https://chat.example/hook"

func advanceNotifications(id uint64, progress *pb.NotifyProgress) *pb.Command {
	advance := &pb.NotifyAdvance{Name: "chat", Id: id, Progress: progress, Delivered: progress.Failing == ""}
	return &pb.Command{Kind: &pb.Command_NotifyAdvance{NotifyAdvance: advance}}
}

// withFailingWebhook returns a database with the target chat, and that target's ID.
func withFailingWebhook(t *testing.T) (*db, uint64) {
	d := newDB(t)
	d.must(&pb.Command{Kind: &pb.Command_NotifyAdd{NotifyAdd: &pb.NotifyAdd{Target: &pb.NotifyTarget{Name: "chat", Webhook: chatWebhook}}}})
	id := d.State().Notify["chat"].Id
	d.must(advanceNotifications(id, &pb.NotifyProgress{Revision: 1, Done: 3, Failing: "timeout"}))
	return d, id
}

func TestOnlyOneLeaderRecordsANotification(t *testing.T) {
	d, id := withFailingWebhook(t)
	d.must(advanceNotifications(id, &pb.NotifyProgress{Revision: 2, Done: 4}))
	if res := d.do(advanceNotifications(id, &pb.NotifyProgress{Revision: 2, Done: 3, Failing: "timeout"})); res.Code != pb.Code_CODE_STALE {
		t.Errorf("the report of a deposed leader = %v, want it stale", res)
	}
	target := d.State().Notify["chat"]
	if last := LastNotification(target); last == nil || last.Fault != "" || target.Progress.Done != 4 {
		t.Errorf("target = %v, want event 4 delivered", target)
	}
}

func TestChangedTargetKeepsItsFaultOnlyAtTheSameAddress(t *testing.T) {
	for webhook, want := range map[string]string{chatWebhook: "timeout", "https://other.example/hook": ""} {
		d, id := withFailingWebhook(t)
		change := func() *pb.Command {
			target := &pb.NotifyTarget{Name: "chat", Id: id, Webhook: webhook, Severity: "error"}
			return &pb.Command{Kind: &pb.Command_NotifySet{NotifySet: &pb.NotifySet{Target: target}}}
		}
		d.must(change())
		if target := d.State().Notify["chat"]; LastNotification(target).GetFault() != want || target.Progress.Done != 3 {
			t.Errorf("target = %v, want the fault %q, and no event skipped", target, want)
		}
		d.refusedAs(change(), catalog.NotifyTargetChanged.With("chat"))
		d.refusedAs(advanceNotifications(id, &pb.NotifyProgress{Revision: 2}), catalog.NoSuchNotifyTarget.With("chat"))
	}
}
