package web

import (
	"context"
	"net/http/httptest"
	"sync"
	"testing"

	"quorate/cluster/api/apipb"
	pb "quorate/cluster/clusterpb"
	"quorate/test/kit/wait"
	"quorate/ui/console/kit"
)

// fakeBook has one submission.
type fakeBook struct {
	mu        sync.Mutex
	known     *pb.Submission
	losesEnds bool
}

func (b *fakeBook) Begin(_ context.Context, s *pb.Submission) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.known != nil {
		return false
	}
	b.known = s
	return true
}

func (b *fakeBook) End(_ context.Context, s *pb.Submission) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if !b.losesEnds && s.Node == b.known.Node && !b.known.Ended {
		s.Ended = true
		b.known = s
	}
}

func (*fakeBook) CatchUp(context.Context) {}

func (b *fakeBook) Find(id string) *pb.Submission {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.known.GetId() != id {
		return nil
	}
	return b.known
}

func (b *fakeBook) Unfinished(node string) []string {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.known.GetNode() != node || b.known.Ended {
		return nil
	}
	return []string{b.known.Id}
}

func TestFormThatReachesASecondNodeIsExecutedOnce(t *testing.T) {
	f, book := annotatedFake(&fake{plain: true}), &fakeBook{losesEnds: true}
	start := func(node string) (*Console, string) {
		c, err := New(Config{Cluster: f, Node: node, Submissions: book})
		if err != nil {
			t.Fatal(err)
		}
		s := httptest.NewTLSServer(c.Handler())
		t.Cleanup(s.Close)
		return c, s.URL
	}
	c, s := serve(t, f)
	anna := browser(t, c, s, "anna") // the session is valid on all nodes
	first, s1 := start("WS08R2-S1")
	_, s2 := start("WS08R2-S2")
	form := filledForm(t, anna, s1+"/wizard?do=vm-nic-add&name=vWS08-DC01", "")
	confirmForm(t, first, anna, s1, form)
	hasAll(t, send(t, anna, s2+"/wizard", form), "WS08R2-S1 is executing the form.")
	_, restarted := start("WS08R2-S1")
	hasAll(t, send(t, anna, restarted+"/wizard", form), "The result is not known.")
	f.change(func(s *apipb.StatusResponse) { kit.NodeNamed(s, "WS08R2-S1").State = "down" })
	hasAll(t, send(t, anna, s2+"/wizard", form), "The result is not known.")

	book.mu.Lock()
	book.losesEnds = false
	book.mu.Unlock()
	go first.server.Record(t.Context())
	if !wait.True(kit.RecordInterval, func() bool { return len(book.Unfinished("WS08R2-S1")) == 0 }) {
		t.Fatal("the first node has not repeated its result")
	}
	hasAll(t, send(t, anna, s2+"/wizard", form), "vWS08-DC01 was changed.")
	has(t, browser(t, c, s, "oleg"), s2+"/job?id="+form.Get("form"), "!was changed")
	if got := f.vms.recorded(); len(got) != 1 {
		t.Errorf("requests = %v, want one", got)
	}
}
