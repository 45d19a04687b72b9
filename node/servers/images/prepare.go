package images

import (
	"cmp"
	"context"
	"io"
	"os"
	"sync"
	"time"

	"connectrpc.com/connect"

	"quorate/cluster"
	"quorate/cluster/api/apipb"
	"quorate/cluster/api/apipb/apipbconnect"
	pb "quorate/cluster/clusterpb"
	"quorate/cluster/rules/imageplan"
	"quorate/internal/catalog"
	"quorate/internal/rpcerr"
	"quorate/node/member"
)

const (
	// sendAttempts is how often a call of a transfer is made if its connection breaks.
	sendAttempts = 5
	// verifyTimeout limits a node's check of its copy.
	verifyTimeout = 15 * time.Minute
)

// Prepare gives an update the image that a request names. When it returns, each node that needs the file has verified its copy.
func (s *Server) Prepare(ctx context.Context, m *member.Member, u *pb.Update, r *apipb.UpdateRunRequest) (err error) {
	state := m.DB.Clone()
	if err := cmp.Or(checkIdle(state), imageplan.CheckNodes(state, u)); err != nil {
		return rpcerr.Refused(err)
	}
	u.Image = &pb.ImageChange{Upload: r.ImageUpload}
	if r.PreviousImage {
		if u.Image.Target, err = imageplan.WayBack(state, u.Nodes); err != nil {
			return rpcerr.Refused(err)
		}
		return nil
	}
	if r.ImageUrl != "" {
		if u.Image.Upload, err = s.download(ctx, r.ImageUrl); err != nil {
			return err
		}
	}
	file := s.spool.current()
	if file.id != u.Image.Upload || file.image == nil {
		return rpcerr.NotFound(catalog.ImageUploadUnknown.Err())
	}
	u.Image.Target = file.image
	if err := imageplan.Check(state, u); err != nil {
		return rpcerr.Refused(err)
	}
	faults := make([]error, len(u.Nodes))
	var transfers sync.WaitGroup
	for i, at := range u.Nodes {
		if n := state.Nodes[at.Node]; n.Id != m.ID.NodeID && !imageplan.Runs(n, file.image) {
			transfers.Go(func() {
				if err := s.send(ctx, m, n.Id, file); err != nil {
					faults[i] = rpcerr.Refused(catalog.ImageNotCopied.Err(n.Name, rpcerr.TextOf(err)))
				}
			})
		}
	}
	transfers.Wait()
	return cmp.Or(faults...)
}

// checkIdle spares the transfers of an update that the database would refuse.
func checkIdle(s *pb.State) error {
	u := s.Cluster.GetUpdate()
	for _, at := range u.GetNodes() {
		switch {
		case u.State == pb.UpdateState_UPDATE_STATE_GOES_ON:
			return catalog.UpdateInProgress.Err(u.Id)
		case u.State == pb.UpdateState_UPDATE_STATE_STOPPED && at.Step < pb.UpdateStep_UPDATE_STEP_DONE:
			return catalog.UpdateIsStopped.Err(u.Id, cluster.NodeName(s, at.Node))
		}
	}
	return nil
}

func (s *Server) send(ctx context.Context, m *member.Member, node uint64, file upload) error {
	f, err := os.Open(s.spool.path(file.id))
	if err != nil {
		return err
	}
	defer f.Close()
	client, url, err := m.HTTPTo(node)
	if err != nil {
		return err
	}
	defer client.CloseIdleConnections()
	other := apipbconnect.NewApplianceServiceClient(client, url)
	if err := insist(ctx, chunkTimeout, other.ImageUploadBegin, &apipb.ImageUploadBeginRequest{Id: file.id, Size: file.size}); err != nil {
		return err
	}
	buffer := make([]byte, ChunkSize)
	for offset := int64(0); offset < file.size; offset += ChunkSize {
		chunk := &apipb.ImageUploadWriteRequest{Id: file.id, Offset: offset, Data: buffer[:min(ChunkSize, file.size-offset)]}
		if _, err := io.ReadFull(f, chunk.Data); err != nil {
			return err
		}
		if err := insist(ctx, chunkTimeout, other.ImageUploadWrite, chunk); err != nil {
			return err
		}
	}
	return insist(ctx, verifyTimeout, other.ImageUploadFinish, &apipb.ImageUploadFinishRequest{Id: file.id})
}

// insist repeats a call that has lost its connection, or has met a change of the leader.
func insist[Q, R any](
	ctx context.Context, timeout time.Duration, call func(context.Context, *connect.Request[Q]) (*connect.Response[R], error), request *Q,
) error {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	for attempt := 1; ; attempt++ {
		_, err := call(ctx, connect.NewRequest(request))
		if err == nil || attempt == sendAttempts || connect.IsWireError(err) && connect.CodeOf(err) != connect.CodeUnavailable {
			return err
		}
		select {
		case <-ctx.Done():
			return err
		case <-time.After(time.Duration(attempt) * time.Second):
		}
	}
}
