package signin

import (
	"bytes"
	"context"
	"crypto/rand"
	"os"
	"sync"

	"go.uber.org/zap"

	"quorate/cluster"
	pb "quorate/cluster/clusterpb"
	"quorate/host/files/durable"
	"quorate/internal/webcert"
)

const consoleKeySize = 32

// ConsoleKey returns the seed of the key, or nil if the database has none yet. A server that is in no cluster has its own, and
// gives it to a cluster that it founds. So the browser that has created the cluster is not shown another certificate.
func (s *Service) ConsoleKey() (seed []byte) {
	isAlone := true
	s.view(func(state *pb.State) {
		seed = bytes.Clone(state.ConsoleKey.GetSeed())
		isAlone = len(state.Nodes) == 0 || isBeingFounded(state)
	})
	if seed == nil && isAlone {
		return s.ownKey.get(s.log)
	}
	return seed
}

func isBeingFounded(state *pb.State) bool {
	return state.ConsoleKey == nil && len(state.Nodes) <= 1
}

// InstalledCertificate returns the certificate that an owner has installed, or an empty pair.
func (s *Service) InstalledCertificate() (pair webcert.Pair) {
	s.view(func(state *pb.State) {
		pair = webcert.Pair{Chain: state.ConsoleCertificate.GetChain(), Key: state.ConsoleCertificate.GetKey()}
	})
	return pair
}

// KeepOwnKeyIn names the file for the seed of a server that is in no cluster. Without one, it lasts as long as the process.
func (s *Service) KeepOwnKeyIn(path string) { s.ownKey.path = path }

// ownKey is the seed of a server that is in no cluster.
type ownKey struct {
	path string

	mu   sync.Mutex
	seed []byte
}

func (k *ownKey) get(log *zap.Logger) []byte {
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.seed != nil {
		return k.seed
	}
	if stored, err := os.ReadFile(k.path); err == nil && len(stored) == consoleKeySize {
		k.seed = stored
		return k.seed
	}
	k.seed = make([]byte, consoleKeySize)
	rand.Read(k.seed)
	if k.path != "" {
		if err := durable.Write(k.path, k.seed, 0o600); err != nil {
			log.Warn("cannot store the key of the console; browsers see another certificate after a restart", zap.Error(err))
		}
	}
	return k.seed
}

// discard makes sure that a seed, which all nodes of a cluster may know, is not used for another.
func (k *ownKey) discard() {
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.seed != nil {
		k.seed = nil
		_ = os.Remove(k.path) // there is none without a path
	}
}

// EnsureConsoleKey makes a key if there is none, or if the CA was replaced since, and if the database can take one now.
func (s *Service) EnsureConsoleKey(ctx context.Context) {
	m, err := s.member()
	if err != nil || !canRecord(m) {
		return
	}
	var has, wanted uint64
	var isFirst bool
	m.DB.View(func(state *pb.State) {
		has = state.ConsoleKey.GetAuthority()
		wanted = cluster.OldestAuthority(state)
		isFirst = isBeingFounded(state)
	})
	if has == wanted {
		s.ownKey.discard()
		return
	}
	key := &pb.ConsoleKey{Seed: make([]byte, consoleKeySize), Authority: wanted}
	if isFirst {
		copy(key.Seed, s.ownKey.get(s.log))
	} else {
		rand.Read(key.Seed)
	}
	ctx, cancel := context.WithTimeout(ctx, recordTimeout)
	defer cancel()
	if _, err := m.Propose(ctx, &pb.Command{Kind: &pb.Command_ConsoleKeySet{ConsoleKeySet: key}}); err != nil {
		s.log.Debug("cannot record the key of the console yet", zap.Error(err))
		return
	}
	s.ownKey.discard()
}
