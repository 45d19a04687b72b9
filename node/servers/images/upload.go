package images

import (
	"cmp"
	"context"
	"crypto/rand"
	"time"

	"go.uber.org/zap"

	"quorate/cluster/answer"
	"quorate/cluster/api/apipb"
	pb "quorate/cluster/clusterpb"
	"quorate/cluster/rules/imageplan"
	"quorate/node/member"
)

// sweepEvery is the interval at which spooled files are checked.
const sweepEvery = 5 * time.Second

func (u upload) info() *apipb.ImageUpload {
	return &apipb.ImageUpload{Id: u.id, Size: u.size, Received: u.received, ChunkSize: ChunkSize, Image: answer.SystemImage(u.image)}
}

// currentState waits for a barrier, because a stale replica may not know that a file is in use.
func (s *Server) currentState(ctx context.Context) (*pb.State, error) {
	m, err := s.member()
	if err == nil {
		err = m.Barrier(ctx)
	}
	if err != nil {
		return nil, err
	}
	return m.DB.Clone(), nil
}

// BeginUpload is ImageUploadBegin. It chooses an ID if that is empty.
func (s *Server) BeginUpload(ctx context.Context, id string, size int64) (*apipb.ImageUpload, error) {
	if err := s.checkAppliance(); err != nil {
		return nil, err
	}
	state, err := s.currentState(ctx)
	if err != nil {
		return nil, err
	}
	u, err := s.spool.begin(cmp.Or(id, rand.Text()), size, imageplan.Unfinished(state).GetUpload())
	return u.info(), err
}

// WriteUpload is ImageUploadWrite.
func (s *Server) WriteUpload(id string, offset int64, data []byte) (*apipb.ImageUpload, error) {
	if err := s.checkAppliance(); err != nil {
		return nil, err
	}
	keys, err := s.Keys()
	if err != nil {
		return nil, err
	}
	u, err := s.spool.write(id, offset, data, keys)
	return u.info(), err
}

// FinishUpload is ImageUploadFinish.
func (s *Server) FinishUpload(ctx context.Context, id string) (*apipb.ImageUpload, error) {
	if err := s.checkAppliance(); err != nil {
		return nil, err
	}
	keys, err := s.Keys()
	if err != nil {
		return nil, err
	}
	state, err := s.currentState(ctx)
	if err != nil {
		return nil, err
	}
	u, err := s.spool.finish(id, keys, state)
	return u.info(), err
}

// LatestUpload is ImageUploadShow.
func (s *Server) LatestUpload() *apipb.ImageUpload { return s.spool.current().info() }

// Sweep removes the update files that nothing needs, until the member stops.
func (s *Server) Sweep(m *member.Member) {
	ticker := time.NewTicker(sweepEvery)
	defer ticker.Stop()
	for s.IsAppliance() {
		select {
		case <-m.Ctx.Done():
			return
		case <-ticker.C:
		}
		if len(s.spool.files()) == 0 || !m.Agent.Current() {
			continue
		}
		if err := s.spool.sweep(m.DB.Clone(), time.Now()); err != nil {
			m.Log.Warn("cannot remove an update file", zap.Error(err))
		}
	}
}
