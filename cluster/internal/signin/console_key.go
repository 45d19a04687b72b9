package signin

import (
	"bytes"
	"context"
	"crypto/rand"

	"go.uber.org/zap"

	"quorate/cluster"
	pb "quorate/cluster/clusterpb"
)

// ConsoleKeys is the part of Service that keeps the key of the console's certificates.
type ConsoleKeys interface {
	ConsoleKey() []byte
	EnsureConsoleKey(ctx context.Context)
}

const consoleKeySize = 32

// ConsoleKey returns the seed of the key, or nil if the database has none yet.
func (s *Service) ConsoleKey() (seed []byte) {
	s.view(func(state *pb.State) { seed = bytes.Clone(state.ConsoleKey.GetSeed()) })
	return seed
}

// EnsureConsoleKey makes a key if there is none, or if the CA was replaced since, and if the database can take one now.
func (s *Service) EnsureConsoleKey(ctx context.Context) {
	m, err := s.member()
	if err != nil || !canRecord(m) {
		return
	}
	var has, wanted uint64
	m.DB.View(func(state *pb.State) {
		has = state.ConsoleKey.GetAuthority()
		wanted = cluster.OldestAuthority(state)
	})
	if has == wanted {
		return
	}
	key := &pb.ConsoleKey{Seed: make([]byte, consoleKeySize), Authority: wanted}
	rand.Read(key.Seed)
	ctx, cancel := context.WithTimeout(ctx, recordTimeout)
	defer cancel()
	if _, err := m.Propose(ctx, &pb.Command{Kind: &pb.Command_ConsoleKeySet{ConsoleKeySet: key}}); err != nil {
		s.log.Debug("cannot record the key of the console yet", zap.Error(err))
	}
}
