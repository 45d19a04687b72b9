package upkeep

import (
	"context"
	"time"

	"go.uber.org/zap"

	pb "quorate/cluster/clusterpb"
	"quorate/cluster/rules/ups"
	"quorate/host/power/nut"
	"quorate/internal/catalog"
	"quorate/node/member"
)

const (
	pollEvery = 2 * time.Second
	// pollTimeout limits a poll, and the proposal that follows from it.
	pollTimeout = 5 * time.Second
)

type upsPoll struct {
	check   *pb.UpsCheck
	reading nut.Reading
}

// PollUPS reads a UPS once. A failure is the fault of the check.
func PollUPS(ctx context.Context, address string) (*pb.UpsCheck, nut.Reading) {
	ctx, cancel := context.WithTimeout(ctx, pollTimeout)
	defer cancel()
	var reading nut.Reading
	parsed, err := nut.ParseAddress(address)
	if err == nil {
		reading, err = nut.Read(ctx, parsed)
	}
	if err != nil {
		return &pb.UpsCheck{Address: address, Fault: err.Error()}, reading
	}
	return ups.Interpret(address, reading.Status), reading
}

// LatestPoll returns the latest result of WatchUPS without waiting. The check is nil if there is none, and must not be changed.
func (s *Server) LatestPoll() (*pb.UpsCheck, nut.Reading) {
	if poll := s.poll.Load(); poll != nil {
		return poll.check, poll.reading
	}
	return nil, nut.Reading{}
}

// UPSCheck returns the part of LatestPoll that is replicated. It lacks the charge, which changes all the time.
func (s *Server) UPSCheck() *pb.UpsCheck {
	check, _ := s.LatestPoll()
	return check
}

// WatchUPS polls the cluster's UPS, and executes the decisions of ups.Watch, until the member stops.
func (s *Server) WatchUPS(m *member.Member) {
	tick := time.NewTicker(pollEvery)
	defer tick.Stop()
	var watch ups.Watch
	switchingOff := false
	for {
		var address string
		m.DB.View(func(state *pb.State) { address = state.Ups.GetAddress() })
		var poll upsPoll
		if address != "" {
			poll.check, poll.reading = PollUPS(m.Ctx, address)
		}
		var decision ups.Decision
		m.DB.View(func(state *pb.State) {
			if poll.check != nil {
				ups.CheckRuntime(state, poll.check, poll.reading.ChargePercent, poll.reading.RuntimeMS)
			}
			decision = watch.Step(state, m.ID.NodeID, poll.check, poll.reading.RuntimeMS, time.Now())
		})
		s.poll.Store(&poll)
		if decision.Command != nil {
			proposeForUPS(m, decision.Command)
		}
		if !decision.SwitchOff {
			switchingOff = false
		} else if !switchingOff {
			switchingOff = s.switchOff(m)
		}
		select {
		case <-m.Ctx.Done():
			return
		case <-tick.C:
		}
	}
}

// proposeForUPS only logs a failure: another node may have been first, and the next poll decides again.
func proposeForUPS(m *member.Member, command *pb.Command) {
	ctx, cancel := context.WithTimeout(m.Ctx, pollTimeout)
	defer cancel()
	if _, err := m.Propose(ctx, command); err != nil {
		m.Log.Info("a decision about the UPS was not committed", zap.Error(err))
	}
}

// switchOff reports whether systemd has accepted the request.
func (s *Server) switchOff(m *member.Member) bool {
	if err := s.Stop(m.Ctx, false); err != nil {
		m.Log.Warn("cannot switch the server off in a power failure", zap.Error(err))
		return false
	}
	m.NoteAs(m.Ctx, m.ID.NodeName, catalog.ServerSwitchesOff.With(m.ID.NodeName))
	return true
}
