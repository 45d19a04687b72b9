package agent

import (
	"bufio"
	"encoding/json"
	"fmt"
	"net"
	"path/filepath"
	"testing"
	"time"

	"go.uber.org/zap"

	"quorate/host/qemu/qga"
)

// clockAgent is a fake guest agent with a late or correct clock. It records the times that it is set to.
type clockAgent struct {
	late    time.Duration
	refuses bool
	set     []time.Time
}

func (a *clockAgent) serve(conn net.Conn) {
	for in := bufio.NewScanner(conn); in.Scan(); {
		var asked struct {
			Execute   string
			Arguments struct{ ID, Time int64 }
		}
		if err := json.Unmarshal(in.Bytes(), &asked); err != nil {
			return
		}
		answer := `{"return": {}}`
		switch {
		case asked.Execute == "guest-sync":
			answer = fmt.Sprintf(`{"return": %d}`, asked.Arguments.ID)
		case asked.Execute == "guest-get-time":
			answer = fmt.Sprintf(`{"return": %d}`, time.Now().Add(-a.late).UnixNano())
		case a.refuses:
			answer = `{"error": {"class": "CommandNotFound", "desc": "the command guest-set-time has been disabled"}}`
		default:
			a.set = append(a.set, time.Unix(0, asked.Arguments.Time))
		}
		if _, err := fmt.Fprintln(conn, answer); err != nil {
			return
		}
	}
}

// TestClockOfPausedGuestIsSet checks that a guest's clock is corrected after it fell behind while the VM was
// saved.
func TestClockOfPausedGuestIsSet(t *testing.T) {
	for name, c := range map[string]struct {
		agent clockAgent
		sets  int
	}{
		"late by a day":     {clockAgent{late: 24 * time.Hour}, 1},
		"right":             {clockAgent{}, 0},
		"the agent refuses": {clockAgent{late: time.Hour, refuses: true}, 0},
	} {
		path := filepath.Join(t.TempDir(), "s")
		l, err := net.Listen("unix", path)
		if err != nil {
			t.Fatal(err)
		}
		served := make(chan struct{})
		go func() {
			defer close(served)
			if conn, err := l.Accept(); err == nil {
				c.agent.serve(conn)
			}
		}()
		agent, err := qga.Dial(t.Context(), path)
		if err != nil {
			t.Fatal(err)
		}
		if !setClock(t.Context(), agent, zap.NewNop()) {
			t.Errorf("%s: setClock = false, want true (no retry needed)", name)
		}
		_, _ = agent.Close(), l.Close()
		<-served
		if len(c.agent.set) != c.sets || c.sets > 0 && time.Since(c.agent.set[0]).Abs() > time.Minute {
			t.Errorf("%s: the guest's clock was set to %v, want it set %d times to the current time", name, c.agent.set, c.sets)
		}
	}
}
