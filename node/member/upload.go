package member

import (
	"quorate/cluster/api/apipb"
	"quorate/node/agent"
	"quorate/resources/media"
)

// ResumeMedium starts a resumable upload of an image, or returns the user's unfinished one.
func (m *Member) ResumeMedium(user string, start *apipb.MediumStart) (agent.MediaPlace, media.Partial, error) {
	place, err := m.prepareUpload(start)
	if err != nil {
		return place, media.Partial{}, err
	}
	p, err := place.Resume(user, start.Name, start.Size, start.Replace)
	return place, p, err
}

// UploadPlace returns the directory that receives the uploads to a volume. Without a volume, it is the node's local directory or
// that of the only volume.
func (m *Member) UploadPlace(volume string) (agent.MediaPlace, error) { return m.placeFor(volume) }
