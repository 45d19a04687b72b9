package signin

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"time"

	"quorate/cluster/rules/notes"
	"quorate/internal/catalog"
	"quorate/internal/message"
	"quorate/node/member"
	"quorate/node/users/signin/throttle"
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
	users, sources []message.Text
}

func (s *summary) add(user, address string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	list := func(all []message.Text, one message.Text) []message.Text {
		switch {
		case slices.Contains(message.Strings(all), one.String()) || len(all) > maxListed:
			return all
		case len(all) == maxListed:
			one = catalog.Others.With()
		}
		return append(all, one)
	}
	s.count++
	s.users, s.sources = list(s.users, cmp.Or(catalog.UserName.With(user), catalog.UnknownName.With())),
		list(s.sources, message.Plain(throttle.SourceOf(address)))
	signal(s.wake)
}

// take returns the text of an event, or "" if nothing has failed.
func (s *summary) take(node string) message.Text {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.count == 0 {
		return message.Text{}
	}
	what := catalog.OneSignIn.With()
	if s.count > 1 {
		what = catalog.SignIns.With(s.count)
	}
	text := catalog.SignInsFailed.With(what, node, message.Join(s.users, ", "), message.Join(s.sources, ", "))
	s.count = 0
	s.users = nil
	s.sources = nil
	return text
}

// summarize calls record with the text of each event, until the context ends. It repeats a failed call.
func (s *summary) summarize(ctx context.Context, node string, record func(message.Text) error) {
	pause, quietSince := minEventPause, time.Now()
	for receive(ctx, s.wake) {
		if time.Since(quietSince) >= pause {
			pause = minEventPause
		}
		text := s.take(node)
		if text.IsZero() {
			continue
		}
		for record(text) != nil && receive(ctx, time.After(minEventPause)) {
		}
		receive(ctx, time.After(pause))
		pause, quietSince = min(2*pause, maxEventPause), time.Now()
	}
}

func (s *Service) recordFailures(m *member.Member) {
	s.summary.summarize(m.Ctx, m.ID.NodeName, func(text message.Text) error { return warn(m, m.ID.NodeName, catalog.SignInFailed.With(text)) })
}

func warn(m *member.Member, subject string, event message.Text) error {
	_, err := m.Propose(m.Ctx, notes.Command(subject, event))
	return err
}
