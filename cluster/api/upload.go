package api

import (
	"context"
	"errors"
	"io/fs"

	"connectrpc.com/connect"
	"go.uber.org/zap"

	"quorate/cluster/access"
	"quorate/cluster/agent"
	"quorate/cluster/api/apipb"
	"quorate/cluster/member"
	"quorate/internal/rpcerr"
	"quorate/resources/media"
)

// uploadService implements apipb's UploadService.
type uploadService struct{ h *API }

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
		return rpcerr.NotFoundf("there is no such upload: it has been finished or cancelled, or it has expired")
	}
	return member.MediaError(err)
}

func (s uploadService) place(volume string) (*member.Member, agent.MediaPlace, error) {
	m, err := s.h.member()
	if err != nil {
		return nil, agent.MediaPlace{}, err
	}
	place, err := m.UploadPlace(volume)
	return m, place, err
}

// UploadBegin implements the service.
func (s uploadService) UploadBegin(
	ctx context.Context, r *connect.Request[apipb.MediumStart],
) (*connect.Response[apipb.UploadInfo], error) {
	m, err := s.h.member()
	if err != nil {
		return nil, err
	}
	place, p, err := m.ResumeMedium(access.CallerOf(ctx).User, r.Msg)
	if err != nil {
		return nil, uploadError(err)
	}
	return connect.NewResponse(uploadInfo(place, p)), nil
}

// UploadWrite implements the service.
func (s uploadService) UploadWrite(
	_ context.Context, r *connect.Request[apipb.UploadWriteRequest],
) (*connect.Response[apipb.UploadInfo], error) {
	_, place, err := s.place(r.Msg.Volume)
	if err != nil {
		return nil, err
	}
	p, err := place.Append(r.Msg.Id, media.Chunk{Offset: r.Msg.Offset, Digest: r.Msg.Digest, Data: r.Msg.Data, SHA256: r.Msg.Sha256})
	if err != nil {
		return nil, uploadError(err)
	}
	return connect.NewResponse(uploadInfo(place, p)), nil
}

// UploadFinish implements the service.
func (s uploadService) UploadFinish(
	_ context.Context, r *connect.Request[apipb.UploadFinishRequest],
) (*connect.Response[apipb.MediaAddResponse], error) {
	m, place, err := s.place(r.Msg.Volume)
	if err != nil {
		return nil, err
	}
	one, err := place.Complete(r.Msg.Id, r.Msg.Digest, r.Msg.Replace, func(name string) error {
		return m.Replaceable(place, &apipb.MediumStart{Name: name, Replace: r.Msg.Replace})
	})
	if err != nil {
		return nil, uploadError(err)
	}
	info := mediumInfo(place, one, nil)
	m.Log.Info("image added", zap.String("path", info.Path), zap.Int64("bytes", info.Size))
	return connect.NewResponse(&apipb.MediaAddResponse{Medium: info}), nil
}

// UploadList implements the service. It omits directories that cannot be read, which MediaList reports.
func (s uploadService) UploadList(
	ctx context.Context, _ *connect.Request[apipb.UploadListRequest],
) (*connect.Response[apipb.UploadListResponse], error) {
	m, err := s.h.member()
	if err != nil {
		return nil, err
	}
	res := &apipb.UploadListResponse{}
	for _, place := range m.MediaPlaces() {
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
func (s uploadService) UploadCancel(
	_ context.Context, r *connect.Request[apipb.UploadCancelRequest],
) (*connect.Response[apipb.UploadCancelResponse], error) {
	_, place, err := s.place(r.Msg.Volume)
	if err != nil {
		return nil, err
	}
	return connect.NewResponse(&apipb.UploadCancelResponse{}), uploadError(place.Cancel(r.Msg.Id))
}
