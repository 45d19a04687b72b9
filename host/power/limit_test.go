package power

import (
	"context"
	"errors"
	"testing"
	"time"
)

// TestAgentHasTheTimeThatItNeeds checks the time limit derived from the defaults of Debian's agents and from
// configured options.
func TestAgentHasTheTimeThatItNeeds(t *testing.T) {
	options := func(login, shell, wait, timeout, retry string) []Option {
		return []Option{
			{Name: "ip"},
			{Name: "delay", Default: "0"},
			{Name: "login_timeout", Default: login},
			{Name: "shell_timeout", Default: shell},
			{Name: "power_wait", Default: wait},
			{Name: "power_timeout", Default: timeout},
			{Name: "retry_on", Default: retry},
		}
	}
	for _, c := range []struct {
		name, action string
		options      []Option
		told         map[string]string
		want         time.Duration
	}{
		{"fence_ipmilan", "status", options("5", "3", "2", "20", "1"), nil, 11 * time.Second},
		{"fence_ipmilan", "off", options("5", "3", "2", "20", "1"), nil, 36 * time.Second},
		{"fence_ipmilan", "on", options("5", "3", "2", "20", "1"), nil, 61 * time.Second},
		{"fence_azure_arm", "off", options("5", "3", "0", "150", "1"), nil, 164 * time.Second},
		{
			"fence_azure_arm", "off", options("5", "3", "0", "150", "1"),
			map[string]string{"power_timeout": "240", "delay": "2.5", "power_wait": "x"},
			256*time.Second + 500*time.Millisecond,
		},
		{"fence_xvm", "off", []Option{{Name: "timeout", Default: "30"}}, map[string]string{"power_timeout": "60"}, 0},
	} {
		if got := requiredTime(c.action, c.options, c.told); got != c.want {
			t.Errorf("%s, %s: %v, want %v", c.name, c.action, got, c.want)
		}
	}
}

// TestSlowAgentIsWaitedFor checks that a slow agent gets the time that its options or the configured timeout
// allow, and no more.
func TestSlowAgentIsWaitedFor(t *testing.T) {
	s, fault := newStrip(t)
	const least = time.Millisecond
	began := time.Now()
	ctx, cancel := s.withTimeLimit(t.Context(), "off", least)
	defer cancel()
	<-ctx.Done()
	if took := time.Since(began); took < time.Second || !errors.Is(context.Cause(ctx), context.DeadlineExceeded) {
		t.Errorf("the context ended after %v with %v, want DeadlineExceeded after at least 1s", took, context.Cause(ctx))
	}
	fault("hangs")
	s.Timeout = 50 * time.Millisecond
	if err := s.Off(t.Context()); !errors.Is(err, context.DeadlineExceeded) {
		t.Errorf("Off with a hung agent = %v, want DeadlineExceeded", err)
	}
}
