package vm_test

import (
	"context"
	"testing"
	"time"

	"quorate/host/qemu/qga"
	"quorate/resources/vm"
	"quorate/test/kit/skip"
	"quorate/test/kit/wait"
)

// TestGuestAgentIsReached checks that the agent of a real guest responds and runs commands, that a hung agent
// keeps its port open without responding, and that a reset closes the port until the guest is up again. A VM
// that was started without a port has no agent.
func TestGuestAgentIsReached(t *testing.T) {
	skip.UnlessSuite(t, "drivers")
	l := newLab(t)
	l.settings.GuestAgent = true
	m := start(t, newHost(t, runDir(t)), l)
	there := func() bool {
		is, err := m.AgentThere(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		return is
	}
	if there() {
		t.Error("the agent is reported before the guest has booted")
	}
	wait.For(t, "its agent is there", there)
	c := agentOf(t, m)
	if err := c.Ping(t.Context()); err != nil {
		t.Fatal(err)
	}
	for command, want := range map[string]int{"true": 0, "false": 1} {
		if got := runIn(t, c, "/bin/busybox", command); got != want {
			t.Errorf("%s ended with %d, want %d", command, got, want)
		}
	}
	if _, err := c.Start(t.Context(), "/nowhere"); err == nil {
		t.Error("Start of a missing program succeeded, want an error")
	}
	if err := c.Ping(t.Context()); err != nil {
		t.Fatalf("after a refusal: %v", err)
	}

	ticks(t, m, 5)
	_, _ = c.Start(t.Context(), "/bin/busybox", "killall", "-STOP", "agent") // the agent may stop before it responds
	wait.For(t, "the hung agent stops responding", func() bool {
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		return c.Ping(ctx) != nil
	})
	if !there() {
		t.Error("the port of a hung agent is reported as closed")
	}
	if err := m.Reset(t.Context()); err != nil {
		t.Fatal(err)
	}
	wait.For(t, "the reset closes the port", func() bool { return !there() })
	wait.For(t, "its agent is there again", there)
	if err := agentOf(t, m).Ping(t.Context()); err != nil {
		t.Fatal(err)
	}
	wait.For(t, "the guest has booted twice", func() bool { return len(console(t, m).Boots) == 2 })
}

func agentOf(t *testing.T, m *vm.Machine) *qga.Client {
	t.Helper()
	c, err := qga.Dial(t.Context(), m.AgentPath())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = c.Close() })
	return c
}

// runIn runs a command in the guest and waits for it to exit.
func runIn(t *testing.T, c *qga.Client, command ...string) (status int) {
	t.Helper()
	pid, err := c.Start(t.Context(), command[0], command[1:]...)
	if err != nil {
		t.Fatal(err)
	}
	wait.For(t, "the command ends", func() bool {
		ended, code, err := c.Ended(t.Context(), pid)
		if err != nil {
			t.Fatal(err)
		}
		status = code
		return ended
	})
	return status
}
