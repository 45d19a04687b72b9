package storage

import (
	"context"
	"path/filepath"

	"connectrpc.com/connect"

	"quorate/cluster/api/apipb"
	"quorate/csv/directory"
	"quorate/internal/catalog"
	"quorate/internal/rpcerr"
	"quorate/node/agent"
)

// AnswerDirectory implements the service.
func (h *Handlers) AnswerDirectory(
	ctx context.Context, r *connect.Request[apipb.AnswerDirectoryRequest],
) (*connect.Response[apipb.AnswerDirectoryResponse], error) {
	m, err := h.member()
	if err != nil {
		return nil, err
	}
	q := r.Msg
	if !filepath.IsAbs(q.Path) || q.Test == "" || filepath.Base(q.Test) != q.Test {
		return nil, rpcerr.Invalid(catalog.DirectoryTestInvalid.Err(q.Test, q.Path))
	}
	ctx, cancel := context.WithTimeout(ctx, agent.OpenTimeout)
	defer cancel()
	res := &apipb.AnswerDirectoryResponse{}
	if res.Kind, err = h.server.SharedKind(q.Path); err == nil {
		err = directory.New(q.Path).Answer(ctx, q.Test, q.Nonce, m.ID.NodeName, q.Answer)
	}
	if err != nil {
		res.Error = err.Error()
	}
	return connect.NewResponse(res), nil
}
