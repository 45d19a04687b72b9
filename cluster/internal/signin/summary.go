package signin

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"quorate/cluster"
	pb "quorate/cluster/clusterpb"
	"quorate/cluster/internal/signin/throttle"
	"quorate/cluster/member"
)

const (
	// The first failure is an event at once. The pause until the next event doubles from minEventPause to
	// maxEventPause while failures continue, so that an attack does not displace the other events.
	minEventPause = time.Minute
	maxEventPause = 4 * time.Hour
	// maxListed is the number of users, and of sources, that an event names.
	maxListed = 5
)

// summary collects the failures that are in no event yet.
type summary struct {
	wake chan struct{}

	mu             sync.Mutex
	count          int
	users, sources []string
}

func (s *summary) add(user, address string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	list := func(all []string, one string) []string {
		switch {
		case slices.Contains(all, one) || len(all) > maxListed:
			return all
		case len(all) == maxListed:
			one = "others"
		}
		return append(all, one)
	}
	s.count++
	s.users, s.sources = list(s.users, cmp.Or(user, "an unknown name")), list(s.sources, throttle.SourceOf(address))
	signal(s.wake)
}

// take returns the text of an event, or "" if nothing has failed.
func (s *summary) take(node string) string {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.count == 0 {
		return ""
	}
	what := "a sign-in"
	if s.count > 1 {
		what = fmt.Sprintf("%d sign-ins", s.count)
	}
	text := fmt.Sprintf("%s failed on %s: as %s; from %s", what, node, strings.Join(s.users, ", "), strings.Join(s.sources, ", "))
	s.count, s.users, s.sources = 0, nil, nil
	return text
}

// summarize calls record with the text of each event, until the context ends. It repeats a failed call.
func (s *summary) summarize(ctx context.Context, node string, record func(text string) error) {
	pause, quietSince := minEventPause, time.Now()
	for receive(ctx, s.wake) {
		if time.Since(quietSince) >= pause {
			pause = minEventPause
		}
		text := s.take(node)
		if text == "" {
			continue
		}
		for record(text) != nil && receive(ctx, time.After(minEventPause)) {
		}
		receive(ctx, time.After(pause))
		pause, quietSince = min(2*pause, maxEventPause), time.Now()
	}
}

func (s *Service) recordFailures(m *member.Member) {
	s.summary.summarize(m.Ctx, m.ID.NodeName, func(text string) error { return warn(m, "sign-in-failed", m.ID.NodeName, text) })
}

func warn(m *member.Member, kind, subject, text string) error {
	note := &pb.Note{Level: cluster.Warning, Kind: kind, Subject: subject, Text: text}
	_, err := m.Propose(m.Ctx, &pb.Command{Kind: &pb.Command_Note{Note: note}})
	return err
}
