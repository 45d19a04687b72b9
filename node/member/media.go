package member

import (
	"errors"
	"io/fs"
	"path/filepath"
	"time"

	"connectrpc.com/connect"

	"quorate/cluster/api/apipb"
	pb "quorate/cluster/clusterpb"
	"quorate/internal/catalog"
	"quorate/internal/rpcerr"
	"quorate/node/agent"
	"quorate/resources/media"
)

// MediaError adds RPC codes to the errors of the media store.
func MediaError(err error) error {
	switch {
	case errors.Is(err, media.ErrBadName):
		return connect.NewError(connect.CodeInvalidArgument, err)
	case errors.Is(err, media.ErrExists):
		return rpcerr.Refused(catalog.ImageExists.Err(err))
	case errors.Is(err, media.ErrInUse), errors.Is(err, media.ErrNoRoom):
		return connect.NewError(connect.CodeFailedPrecondition, err)
	}
	return err
}

// placeFor returns where a new image is stored: on the named volume, in the node's local directory, or on the
// only volume.
func (m *Member) placeFor(volume string) (agent.MediaPlace, error) {
	if own, is := m.Server.OwnMedia(); is && volume == "" {
		if err := m.CheckDirectory(m.Server.Opt.MediaDir); err != nil {
			return own, connect.NewError(connect.CodeFailedPrecondition, err)
		}
		return own, nil
	}
	var err error
	m.Agent.ViewAfterHandovers(func(s *pb.State) {
		if volume, err = VolumeFor(s, volume); err == nil {
			err = agent.NotDirect(volume, s.Volumes[volume].Status[m.ID.NodeID].GetState())
		}
	})
	if err != nil {
		return agent.MediaPlace{}, err
	}
	place := m.Agent.MediaOn(volume)
	return place, place.Make()
}

// BeginMedium starts the upload of an image.
func (m *Member) BeginMedium(start *apipb.MediumStart) (agent.MediaPlace, *media.Upload, error) {
	place, err := m.prepareUpload(start)
	if err != nil {
		return place, nil, err
	}
	up, err := place.Begin(start.Name, start.Size, start.Replace)
	return place, up, MediaError(err)
}

// prepareUpload normalizes the name of an image, and returns the directory for it.
func (m *Member) prepareUpload(start *apipb.MediumStart) (agent.MediaPlace, error) {
	if start == nil || start.Size < 0 {
		return agent.MediaPlace{}, connect.NewError(connect.CodeInvalidArgument, catalog.UploadWithoutDescription.Err())
	}
	var err error
	if start.Name, err = media.NameOf(start.Name); err != nil {
		return agent.MediaPlace{}, MediaError(err)
	}
	place, err := m.placeFor(start.Volume)
	if err != nil {
		return place, err
	}
	m.Clean(place)
	return place, m.Replaceable(place, start)
}

// Clean removes the remains of uploads that a crash interrupted.
func (m *Member) Clean(p agent.MediaPlace) {
	m.Agent.ReportJob("removing unfinished uploads from "+p.Folder, "", m.Agent.Uploads.Clean(p.Store, time.Now()))
}

// Replaceable refuses to replace an image that a VM uses.
func (m *Member) Replaceable(place agent.MediaPlace, start *apipb.MediumStart) error {
	if _, err := place.Stat(start.Name); errors.Is(err, fs.ErrNotExist) || !start.Replace {
		return nil // Begin refuses an existing file
	}
	return m.Agent.Unused(filepath.Join(place.Folder, start.Name))
}
