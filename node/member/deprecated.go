package member

import (
	"context"

	"quorate/cluster/api/apipb"
	"quorate/cluster/api/apipb/apipbconnect"

	"connectrpc.com/connect"
)

// FollowMove is FollowMigration with the stream of a handler.
//
// Deprecated: Use FollowMigration.
func (m *Member) FollowMove(ctx context.Context, id, from uint64, name string, out *connect.ServerStream[apipb.MigrationUpdate]) error {
	return m.FollowMigration(ctx, id, from, name, out.Send)
}

// FollowStorage is FollowStorageMove with the stream of a handler.
//
// Deprecated: Use FollowStorageMove.
func (m *Member) FollowStorage(ctx context.Context, name string, move uint64, out *connect.ServerStream[apipb.StorageUpdate]) error {
	return m.FollowStorageMove(ctx, name, move, out.Send)
}

// CancelStorage is CancelStorageMove with the stream of a handler.
//
// Deprecated: Use CancelStorageMove.
func (m *Member) CancelStorage(ctx context.Context, name string, out *connect.ServerStream[apipb.StorageUpdate]) error {
	return m.CancelStorageMove(ctx, name, out.Send)
}

// PipeThrough relays a console between a caller and the node that runs the VM.
//
// Deprecated: The handlers in package api do this themselves.
func (m *Member) PipeThrough(ctx context.Context, s *connect.BidiStream[apipb.Chunk, apipb.Chunk], owner uint64, first *apipb.Chunk,
	there func(apipbconnect.ClusterServiceClient, context.Context) *BidiClient,
) error {
	c, done, err := m.ClusterOf(owner)
	if err != nil {
		return err
	}
	defer done()
	return RelayConsole(ctx, s, first, func(ctx context.Context) *BidiClient { return there(c, ctx) })
}
