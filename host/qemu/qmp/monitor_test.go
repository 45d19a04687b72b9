package qmp

import (
	"context"
	"errors"
	"net"
	"strings"
	"testing"
	"time"

	"go.uber.org/goleak"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

func dial(t *testing.T, f *fakeQEMU, timeout time.Duration) *Monitor {
	t.Helper()
	m, err := Dial(t.Context(), f.path, Options{Timeout: timeout})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := m.Close(); err != nil {
			t.Error(err)
		}
	})
	return m
}

func TestRepliesAreMatchedByID(t *testing.T) {
	// The first command is answered only after the second.
	var held string
	f := serve(t, greeting, func(a fakeRequest) string {
		if a.Execute == "query-status" {
			held = `{"return": {"running": true, "status": "running"}, "id": ` + a.ID.String() + `}`
			return ""
		}
		return `{"return": {"name": "sql01"}, "id": ` + a.ID.String() + "}\r\n" + held
	})
	m := dial(t, f, time.Minute)
	type result struct {
		s   Status
		err error
	}
	first := make(chan result, 1)
	go func() {
		s, err := m.QueryStatus(t.Context())
		first <- result{s, err}
	}()
	waitPending(t, m, 1)
	name, err := m.QueryName(t.Context())
	if err != nil || name != "sql01" {
		t.Fatalf("QueryName = %q, %v, want sql01", name, err)
	}
	if r := <-first; r.err != nil || r.s.Status != RunStateRunning {
		t.Fatalf("QueryStatus = %+v, want running", r)
	}
	if v := m.Version().String(); v != "7.2.22" {
		t.Errorf("Version = %s, want 7.2.22", v)
	}
}

// waitPending waits until n commands were sent and not answered.
func waitPending(t *testing.T, m *Monitor, n int) {
	t.Helper()
	for {
		m.mu.Lock()
		have := len(m.mu.pending)
		m.mu.Unlock()
		if have == n {
			return
		}
		select {
		case <-t.Context().Done():
			t.Fatal("the command was never sent")
		case <-time.After(time.Millisecond):
		}
	}
}

func TestRefusal(t *testing.T) {
	f := serve(t, greeting, func(a fakeRequest) string {
		return `{"error": {"class": "GenericError", "desc": "not now"}, "id": ` + a.ID.String() + `}`
	})
	err := dial(t, f, time.Minute).Cont(t.Context())
	var refused *Error
	if !errors.As(err, &refused) || refused.Command != "cont" || refused.Desc != "not now" {
		t.Fatalf("Cont = %v, want an *Error for cont with \"not now\"", err)
	}
}

func TestSilenceEndsInTimeout(t *testing.T) {
	late := make(chan string, 1)
	f := serve(t, greeting, func(a fakeRequest) string {
		if a.Execute == "stop" {
			late <- `{"return": {}, "id": ` + a.ID.String() + `}`
			return ""
		}
		// The late response arrives first, and must not be mistaken for the response to this command.
		return <-late + "\r\n" + `{"return": {"name": "x"}, "id": ` + a.ID.String() + `}`
	})
	m := dial(t, f, 50*time.Millisecond)
	if err := m.Stop(t.Context()); !errors.Is(err, ErrTimeout) {
		t.Fatalf("Stop without a response = %v, want ErrTimeout", err)
	}
	if name, err := m.QueryName(t.Context()); err != nil || name != "x" {
		t.Fatalf("QueryName after a timeout = %q, %v, want x", name, err)
	}
}

func TestExpiredCallerLeavesTheConnectionOpen(t *testing.T) {
	f := serve(t, greeting, func(a fakeRequest) string { return `{"return": {"name": "x"}, "id": ` + a.ID.String() + `}` })
	m := dial(t, f, time.Minute)
	cause := errors.New("the caller's time is over")
	expired, cancel := context.WithTimeoutCause(t.Context(), -time.Second, cause)
	defer cancel()
	if err := m.Stop(expired); !errors.Is(err, cause) || !errors.Is(err, ErrTimeout) {
		t.Errorf("Stop after the deadline = %v, want its cause and ErrTimeout", err)
	}
	if name, err := m.QueryName(t.Context()); err != nil || name != "x" {
		t.Errorf("QueryName of another caller = %q, %v, want x", name, err)
	}
}

func TestEventBeforeTheGreetingIsSkipped(t *testing.T) {
	f := serve(t, `{"event": "RESUME"}`+"\r\n"+greeting, nil)
	m, err := Dial(t.Context(), f.path, Options{})
	if err != nil {
		t.Fatalf("Dial of a QEMU that sends an event first = %v, want success", err)
	}
	m.Close()
}

func TestNoGreeting(t *testing.T) {
	f := serve(t, "", nil)
	_, err := Dial(t.Context(), f.path, Options{Timeout: 50 * time.Millisecond})
	if !errors.Is(err, ErrTimeout) {
		t.Fatalf("Dial without a greeting = %v, want ErrTimeout", err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if _, err := Dial(ctx, f.path, Options{}); err == nil {
		t.Fatal("a cancelled Dial succeeded")
	}
}

func TestQEMUExit(t *testing.T) {
	accepted := make(chan net.Conn, 1)
	f := serve(t, greeting, func(fakeRequest) string {
		_ = (<-accepted).Close()
		return ""
	})
	m := dial(t, f, time.Minute)
	accepted <- <-f.conn
	sub := m.Subscribe()
	if err := m.Cont(t.Context()); !errors.Is(err, ErrClosed) {
		t.Fatalf("Cont while QEMU exits = %v, want ErrClosed", err)
	}
	if _, open := <-sub.C(); open {
		t.Error("the subscription outlived the connection")
	}
	sub.Cancel()
	<-m.Done()
	if err := m.Cont(t.Context()); !errors.Is(err, ErrClosed) {
		t.Fatalf("Cont after QEMU exited = %v, want ErrClosed", err)
	}
	if _, open := <-m.Subscribe().C(); open {
		t.Error("Subscribe on a closed connection returned an open channel")
	}
}

func TestEventsAreFilteredAndBounded(t *testing.T) {
	stop := `{"timestamp": {"seconds": 5, "microseconds": 7}, "event": "STOP"}` + "\r\n"
	migr := `{"timestamp": {"seconds": 5, "microseconds": 7}, "event": "MIGRATION", "data": {"status": "completed"}}` + "\r\n"
	f := serve(t, greeting, func(a fakeRequest) string {
		return strings.Repeat(stop, eventBuffer+10) + migr + `{"return": {}, "id": ` + a.ID.String() + `}`
	})
	m := dial(t, f, time.Minute)
	all, some := m.Subscribe(), m.Subscribe("MIGRATION")
	if err := m.Cont(t.Context()); err != nil {
		t.Fatal(err)
	}
	if n := all.Dropped(); n != 11 || len(all.C()) != eventBuffer {
		t.Errorf("%d events dropped and %d buffered, want 11 and %d", n, len(all.C()), eventBuffer)
	}
	e := <-some.C()
	if s, err := MigrationChange(e); err != nil || s != MigrationCompleted || !e.At.Equal(time.Unix(5, 7000)) {
		t.Errorf("MigrationChange(%+v) = %s, %v, want completed at 5.000007 s", e, s, err)
	}
}

func FuzzDecoder(f *testing.F) {
	f.Add([]byte(greeting + "\r\n"))
	f.Add([]byte("{\"return\": {}, \"id\": 3}\r\n\n{\"event\": \"STOP\"}\n"))
	f.Add([]byte("{\"id\": -1, \"error\": null}\n{"))
	f.Add([]byte("{\"return\": [1, 2, \"\xff\"], \"id\": \"x\"}\n"))
	f.Fuzz(func(t *testing.T, in []byte) {
		d := newDecoder(strings.NewReader(string(in)))
		for range len(in) + 1 {
			m, err := d.next()
			if err != nil {
				return
			}
			if m.Event != "" {
				_ = m.event()
			}
		}
		t.Fatal("the decoder returned more messages than the input has bytes")
	})
}
