package vms

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"strings"
	"sync/atomic"
	"uuid"

	"connectrpc.com/connect"
	"go.uber.org/zap"

	"quorate/cluster/api/apipb"
	"quorate/internal/catalog"
	"quorate/node/agent"
	"quorate/node/member"
	"quorate/node/storage"
	"quorate/resources/media"
)

func mediumInfo(p agent.MediaPlace, one media.Medium, machines []string) *apipb.MediumInfo {
	return &apipb.MediumInfo{
		Name: one.Name, Path: filepath.Join(p.Folder, one.Name), Volume: p.Volume, Size: one.Size, ModifiedMs: one.Modified.UnixMilli(),
		Kind: one.Kind, Machines: machines,
	}
}

// MediaList implements the service.
func (h *Handlers) MediaList(
	_ context.Context, _ *connect.Request[apipb.MediaListRequest],
) (*connect.Response[apipb.MediaListResponse], error) {
	return h.member.Respond(func(m *member.Member) (*apipb.MediaListResponse, error) { return ListMedia(m), nil })
}

// ListMedia returns the images of the media library that this node can read.
func ListMedia(m *member.Member) *apipb.MediaListResponse {
	res := &apipb.MediaListResponse{}
	by, unknown := m.Agent.MediaUsers()
	if len(unknown) > 0 {
		res.Notes = append(res.Notes, fmt.Sprintf("%s cannot be read on %s now, so its images are not listed, and it is unknown which images "+
			"its VMs use", strings.Join(unknown, ", "), m.Server.Opt.Name))
	}
	if own, is := m.Server.OwnMedia(); is {
		if err := m.CheckDirectory(own.Folder); err != nil {
			res.Notes = append(res.Notes, err.Error())
		}
	}
	for _, p := range m.Agent.MediaPlaces() {
		m.Clean(p)
		list, err := p.List()
		if err != nil {
			res.Notes = append(res.Notes, err.Error())
		}
		for _, one := range list {
			res.Media = append(res.Media, mediumInfo(p, one, by[filepath.Join(p.Folder, one.Name)]))
		}
	}
	return res
}

// MediaRemove implements the service.
func (h *Handlers) MediaRemove(
	ctx context.Context, r *connect.Request[apipb.MediaRemoveRequest],
) (*connect.Response[apipb.MediaRemoveResponse], error) {
	m, err := h.member()
	if err != nil {
		return nil, err
	}
	place, one, err := m.Agent.MediumNamed(r.Msg.Name, r.Msg.Volume)
	if err != nil {
		return nil, err
	}
	info := mediumInfo(place, one, nil)
	if err := storage.CheckImageRemoval(ctx, m, info.Path); err != nil {
		return nil, err
	}
	if err := place.Remove(one.Name); err != nil {
		return nil, member.MediaError(err)
	}
	m.Log.Info("image removed", zap.String("path", info.Path))
	return connect.NewResponse(&apipb.MediaRemoveResponse{Medium: info}), nil
}

// MediaAdd implements the service. The upload is written to disk chunk by chunk, so the disk's speed
// throttles the caller.
func (h *Handlers) MediaAdd(
	ctx context.Context, s *connect.ClientStream[apipb.MediaAddRequest],
) (_ *connect.Response[apipb.MediaAddResponse], err error) {
	m, err := h.member()
	if err != nil {
		return nil, err
	}
	if !s.Receive() {
		return nil, errors.Join(s.Err(), catalog.NothingSent.Err())
	}
	start := s.Msg().Start
	place, up, err := m.BeginMedium(start)
	if err != nil {
		return nil, err
	}
	var cancelled atomic.Bool
	task := upload{id: uuid.New().String(), name: start.Name, size: start.Size, discard: func() { cancelled.Store(true) }}
	defer func() { h.uploads.end(task.id, err) }()
	end, err := receiveMedium(s, up, func(received int) error {
		if cancelled.Load() {
			return connect.NewError(connect.CodeAborted, errUploadCancelled)
		}
		task.received += int64(received)
		h.uploads.progress(ctx, m, task)
		return nil
	})
	if err == nil {
		err = m.Replaceable(place, start) // a VM may have started using the image meanwhile
	}
	if err != nil {
		return nil, errors.Join(member.MediaError(err), up.Abort())
	}
	if err := up.Commit(end.Size, end.Sha256); err != nil {
		return nil, member.MediaError(err)
	}
	one, err := place.Stat(start.Name)
	if err != nil {
		return nil, err
	}
	info := mediumInfo(place, one, nil)
	m.Log.Info("image added", zap.String("path", info.Path), zap.Int64("bytes", info.Size))
	return connect.NewResponse(&apipb.MediaAddResponse{Medium: info}), nil
}

// receiveMedium writes the uploaded data until the end message. A stream that ends earlier was interrupted.
func receiveMedium(s *connect.ClientStream[apipb.MediaAddRequest], up *media.Upload, report func(received int) error) (
	*apipb.MediumEnd, error,
) {
	for {
		if err := report(len(s.Msg().Data)); err != nil {
			return nil, err
		}
		if _, err := up.Write(s.Msg().Data); err != nil {
			return nil, err
		}
		if end := s.Msg().End; end != nil {
			return end, nil
		}
		if !s.Receive() {
			return nil, errors.Join(s.Err(), catalog.UploadIncomplete.Err())
		}
	}
}
