package notifier

import (
	"context"
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"go.uber.org/zap"

	"quorate/cluster/api/apipb"
	pb "quorate/cluster/clusterpb"
	"quorate/cluster/rules/notify"
)

func TestEndOfOutageIsReportedAfterAFailedDeliveryAndARestart(t *testing.T) {
	var isOver atomic.Bool
	refused, accepted := make(chan payload, 1), make(chan payload, 10)
	hook := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		var p payload
		if err := json.NewDecoder(r.Body).Decode(&p); err != nil {
			t.Errorf("the webhook got no JSON: %v", err)
		}
		if p.Event.Kind != "node-cut-off" {
			accepted <- p
			return
		}
		w.WriteHeader(http.StatusBadGateway)
		select {
		case refused <- p:
		default:
		}
	}))
	defer hook.Close()
	a, path := newAlone(t), filepath.Join(t.TempDir(), "outages.json")
	a.add(t, &apipb.NotifyAddRequest{Name: "ops", Webhook: hook.URL})
	observe := func() notify.Observation {
		over := isOver.Load()
		lapse := notify.Lapse{ID: 1, Age: time.Minute, Over: over, Held: time.Minute, VMs: []string{"web"}}
		return notify.Observation{HasQuorum: over, NodedResponds: true, Active: true, Holding: !over, Epoch: 1, Lapse: lapse}
	}
	start := func() (stop func()) {
		ctx, cancel := context.WithCancel(t.Context())
		r := &OutageReporter{Cluster: a, DB: a.db, Node: "s1", Observe: observe, Path: path, Log: zap.NewNop(), Interval: time.Millisecond}
		var work sync.WaitGroup
		work.Go(func() { r.Run(ctx) })
		return func() { cancel(); work.Wait() }
	}
	stop := start()
	first := next(t, refused)
	stop()
	isOver.Store(true)
	recorded := a.db.NextEvent()
	defer start()()
	if last := next(t, accepted); !strings.Contains(last.Text, "have continued: web") || last.Incident.ID != first.ID {
		t.Errorf("the last message is %+v, want one of the incident %s that names web", last, first.ID)
	}
	next(t, recorded)
	a.db.View(func(s *pb.State) {
		if e := s.Events[len(s.Events)-1]; e.Kind != "node-held-vms" {
			t.Errorf("the latest event is %v, want the one about the hold", e)
		}
	})
}
