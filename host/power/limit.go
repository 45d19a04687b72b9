package power

import (
	"context"
	"strconv"
	"time"
)

const (
	// leastLimit is the shortest time limit of an agent, unless another one was set.
	leastLimit = 30 * time.Second
	// optionsLimit is how long an agent may take to list its options.
	optionsLimit = 10 * time.Second
)

// withTimeLimit returns a context that expires at the agent's time limit: the configured timeout, or one derived
// from the agent's options. The options are read only after the minimum limit has passed, so that a fast
// agent does not delay a failover.
func (s Switch) withTimeLimit(ctx context.Context, action string, least time.Duration) (context.Context, context.CancelFunc) {
	if s.Timeout > 0 {
		return context.WithTimeout(ctx, s.Timeout)
	}
	began := time.Now()
	ctx, end := context.WithCancelCause(ctx)
	timer := time.AfterFunc(least, func() {
		asks, cancel := context.WithTimeout(ctx, optionsLimit)
		defer cancel()
		options, err := Options(asks, s.Agent)
		if err == nil {
			least = max(least, requiredTime(action, options, s.Options))
		}
		select {
		case <-ctx.Done():
		case <-time.After(least - time.Since(began)):
			end(context.DeadlineExceeded)
		}
	})
	return ctx, func() { timer.Stop(); end(context.Canceled) }
}

// requiredTime is how long an agent may take for an action, from its options (all in seconds) and the
// values that are set. An agent logs in, reads the state, switches, waits, and reads the state
// again until power_timeout is over. To switch on, it tries 1 + retry_on times (fence_action in the
// fencing.py of ClusterLabs' fence-agents).
func requiredTime(action string, options []Option, told map[string]string) time.Duration {
	value := func(name string) float64 {
		for _, o := range options {
			if o.Name != name {
				continue
			}
			if v, err := strconv.ParseFloat(told[name], 64); err == nil && v >= 0 {
				return v
			}
			v, _ := strconv.ParseFloat(o.Default, 64) // 0 if it has none
			return v
		}
		return 0
	}
	seconds := value("login_timeout") + 2*value("shell_timeout")
	switches := value("shell_timeout") + value("power_wait") + value("power_timeout")
	switch action {
	case "off":
		seconds += value("delay") + switches
	case "on":
		seconds += (1 + value("retry_on")) * switches
	}
	const longest = 24 * 60 * 60
	return time.Duration(min(seconds, longest) * float64(time.Second))
}
