package signin

import (
	"cmp"
	"context"
	"errors"
	"time"

	"go.uber.org/zap"

	"quorate/cluster"
	pb "quorate/cluster/clusterpb"
	"quorate/node/member"
)

const (
	// recordInterval is how often a node compares what it knows with the database.
	recordInterval = 2 * time.Second
	// recordTimeout limits how long a sign-in or a sign-out waits for the database. What is left is recorded later.
	recordTimeout = 3 * time.Second
	// maxSeen limits the sessions in one command.
	maxSeen = 500
)

func (s *Service) recordPeriodically(m *member.Member) {
	for receive(m.Ctx, time.After(recordInterval)) {
		s.Record(m.Ctx)
		if m.LeaderNode() == m.ID.NodeID {
			s.EnsureConsoleKey(m.Ctx)
		}
	}
}

// canRecord reports whether the database takes commands now.
func canRecord(m *member.Member) bool {
	return m.DB.CheckUpgraded() == nil && hasQuorum(m)
}

// Record commits the sessions, sign-outs and wrong codes that only this node knows, if that is possible now.
func (s *Service) Record(ctx context.Context) {
	used := s.activity.unexpired()
	m, err := s.member()
	if err != nil || !canRecord(m) {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, recordTimeout)
	defer cancel()
	select {
	case s.recording <- struct{}{}:
		defer func() { <-s.recording }()
	case <-ctx.Done():
		return
	}
	if err := errors.Join(s.recordActivity(ctx, m, used), s.recordSignOuts(ctx, m), s.recordWrongCodes(ctx, m)); err != nil {
		s.log.Debug("cannot record sessions or wrong codes yet", zap.Error(err))
	}
}

// recordActivity commits a session when it is new, and then at most ten times within the idle timeout.
func (s *Service) recordActivity(ctx context.Context, m *member.Member, used []*pb.Session) error {
	seen := &pb.SessionsSeen{}
	m.DB.View(func(state *pb.State) {
		step := cmp.Or(cluster.IdleTimeout(state), time.Hour) / 10
		for _, session := range used {
			switch record, ended := cluster.RecordOfSession(state, session.User, session.Id, session.UntilMs); {
			case ended:
				s.activity.forget(session.Id)
			case len(seen.Sessions) < maxSeen && session.ActiveMs-record.GetActiveMs() >= step.Milliseconds():
				seen.Sessions = append(seen.Sessions, session)
			}
		}
	})
	if len(seen.Sessions) == 0 {
		return nil
	}
	_, err := m.Propose(ctx, &pb.Command{Kind: &pb.Command_SessionsSeen{SessionsSeen: seen}})
	return err
}

func (s *Service) recordSignOuts(ctx context.Context, m *member.Member) error {
	var open []*pb.Session
	m.DB.View(func(state *pb.State) {
		for user, all := range state.Sessions {
			for _, record := range all.Open {
				open = append(open, &pb.Session{Id: record.Id, User: user, UntilMs: record.UntilMs})
			}
		}
	})
	ended := map[string][]string{}
	for _, session := range open {
		if s.activity.isSignedOut(session) {
			ended[session.User] = append(ended[session.User], session.Id)
		}
	}
	for user, ids := range ended {
		if _, err := m.Propose(ctx, &pb.Command{Kind: &pb.Command_AccessEnd{AccessEnd: &pb.AccessEnd{User: user, Sessions: ids}}}); err != nil {
			return err
		}
	}
	return nil
}

func (s *Service) recordWrongCodes(ctx context.Context, m *member.Member) (failure error) {
	for _, codes := range s.wrongCodes.take() {
		if _, err := m.Propose(ctx, &pb.Command{Kind: &pb.Command_AccountWrongCodes{AccountWrongCodes: codes}}); err != nil {
			s.wrongCodes.add(codes.Name, codes.Stamp, codes.Count)
			failure = err
		}
	}
	return failure
}
