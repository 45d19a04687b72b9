package vms

import (
	"context"
	"errors"
	"io/fs"
	"time"

	"connectrpc.com/connect"
	"go.uber.org/zap"

	"quorate/cluster/access"
	"quorate/cluster/api/apipb"
	"quorate/internal/catalog"
	"quorate/internal/rpcerr"
	"quorate/node/agent"
	"quorate/node/member"
	"quorate/resources/media"
)

// A cancelled upload is removed between two of its chunks.
const (
	discardTimeout = 10 * time.Second
	discardRetry   = 5 * time.Millisecond
)

func uploadInfo(place agent.MediaPlace, p media.Partial) *apipb.UploadInfo {
	return &apipb.UploadInfo{
		Id: p.ID, Volume: place.Volume, Name: p.Name, Size: p.Size, Received: p.Received, Digest: p.Digest, ChunkSize: media.ChunkSize,
		By: p.By, ExpiresMs: p.Expires.UnixMilli(),
	}
}

// uploadError adds RPC codes to the errors of resumable uploads.
func uploadError(err error) error {
	switch {
	case errors.Is(err, media.ErrConflict):
		return connect.NewError(connect.CodeAborted, err)
	case errors.Is(err, media.ErrBadChunk):
		return connect.NewError(connect.CodeInvalidArgument, err)
	case errors.Is(err, media.ErrExists):
		return connect.NewError(connect.CodeAlreadyExists, err)
	case errors.Is(err, fs.ErrNotExist):
		return rpcerr.NotFound(catalog.NoSuchUpload.Err())
	}
	return mediaError(err)
}

func (h *Handlers) place(volume string) (*member.Member, agent.MediaPlace, error) {
	m, err := h.member()
	if err != nil {
		return nil, agent.MediaPlace{}, err
	}
	place, err := placeFor(m, volume)
	return m, place, err
}

// report records the progress of a resumable upload in its task.
func (h *Handlers) report(ctx context.Context, m *member.Member, place agent.MediaPlace, p media.Partial) {
	h.uploads.progress(ctx, m, upload{id: p.ID, name: p.Name, received: p.Received, size: p.Size, discard: func() {
		deadline := time.Now().Add(discardTimeout)
		err := place.Cancel(p.ID)
		for errors.Is(err, media.ErrConflict) && time.Now().Before(deadline) { // a chunk is being written
			time.Sleep(discardRetry)
			err = place.Cancel(p.ID)
		}
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			m.Log.Warn("cannot remove a cancelled upload", zap.String("image", p.Name), zap.Error(err))
		}
	}})
}

// UploadBegin implements the service.
func (h *Handlers) UploadBegin(
	ctx context.Context, r *connect.Request[apipb.MediumStart],
) (*connect.Response[apipb.UploadInfo], error) {
	m, err := h.member()
	if err != nil {
		return nil, err
	}
	place, p, err := resumeMedium(m, access.CallerOf(ctx).User, r.Msg)
	if err != nil {
		return nil, uploadError(err)
	}
	h.report(ctx, m, place, p)
	return connect.NewResponse(uploadInfo(place, p)), nil
}

// UploadWrite implements the service.
func (h *Handlers) UploadWrite(
	ctx context.Context, r *connect.Request[apipb.UploadWriteRequest],
) (*connect.Response[apipb.UploadInfo], error) {
	m, place, err := h.place(r.Msg.Volume)
	if err != nil {
		return nil, err
	}
	p, err := place.Append(r.Msg.Id, media.Chunk{Offset: r.Msg.Offset, Digest: r.Msg.Digest, Data: r.Msg.Data, SHA256: r.Msg.Sha256})
	if err != nil {
		return nil, uploadError(err)
	}
	h.report(ctx, m, place, p)
	return connect.NewResponse(uploadInfo(place, p)), nil
}

// UploadFinish implements the service.
func (h *Handlers) UploadFinish(
	_ context.Context, r *connect.Request[apipb.UploadFinishRequest],
) (*connect.Response[apipb.MediaAddResponse], error) {
	m, place, err := h.place(r.Msg.Volume)
	if err != nil {
		return nil, err
	}
	one, err := place.Complete(r.Msg.Id, r.Msg.Digest, r.Msg.Replace, func(name string) error {
		return checkReplaceable(m, place, &apipb.MediumStart{Name: name, Replace: r.Msg.Replace})
	})
	h.uploads.end(r.Msg.Id, err)
	if err != nil {
		return nil, uploadError(err)
	}
	info := mediumInfo(place, one, nil)
	m.Log.Info("image added", zap.String("path", info.Path), zap.Int64("bytes", info.Size))
	return connect.NewResponse(&apipb.MediaAddResponse{Medium: info}), nil
}

// UploadList implements the service. It omits directories that cannot be read, which MediaList reports.
func (h *Handlers) UploadList(
	ctx context.Context, _ *connect.Request[apipb.UploadListRequest],
) (*connect.Response[apipb.UploadListResponse], error) {
	m, err := h.member()
	if err != nil {
		return nil, err
	}
	res := &apipb.UploadListResponse{}
	for _, place := range m.Agent.MediaPlaces() {
		reading, cancel := context.WithTimeout(ctx, agent.SettingsRead)
		all, _ := agent.Awaited(reading, place.Partials)
		cancel()
		for _, p := range all {
			res.Uploads = append(res.Uploads, uploadInfo(place, p))
		}
	}
	return connect.NewResponse(res), nil
}

// UploadCancel implements the service.
func (h *Handlers) UploadCancel(
	_ context.Context, r *connect.Request[apipb.UploadCancelRequest],
) (*connect.Response[apipb.UploadCancelResponse], error) {
	_, place, err := h.place(r.Msg.Volume)
	if err != nil {
		return nil, err
	}
	if err := place.Cancel(r.Msg.Id); err != nil {
		return nil, uploadError(err)
	}
	h.uploads.end(r.Msg.Id, errUploadCancelled)
	return connect.NewResponse(&apipb.UploadCancelResponse{}), nil
}

// resumeMedium starts a resumable upload of an image, or returns the user's unfinished one.
func resumeMedium(m *member.Member, user string, start *apipb.MediumStart) (agent.MediaPlace, media.Partial, error) {
	place, err := prepareUpload(m, start)
	if err != nil {
		return place, media.Partial{}, err
	}
	p, err := place.Resume(user, start.Name, start.Size, start.Replace)
	return place, p, err
}
