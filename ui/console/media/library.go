package media

import (
	"slices"
	"strings"
	"time"

	"connectrpc.com/connect"

	"quorate/cluster/api/apipb"
	"quorate/internal/message"
	"quorate/ui/console/kit"
)

// Options returns the images of the media library whose kind is wanted.
func Options(all []*apipb.MediumInfo, wanted func(kind string) bool) (out []kit.Option) {
	for _, m := range all {
		if wanted(strings.ToLower(m.Kind)) {
			name := libraryName(all, m)
			out = append(out, kit.Option{Value: name, Text: name, Hint: message.SizeText(m.Size)})
		}
	}
	return out
}

// libraryName returns an image's name, or its path if several volumes have an image with that name.
func libraryName(all []*apipb.MediumInfo, m *apipb.MediumInfo) string {
	if slices.ContainsFunc(all, func(other *apipb.MediumInfo) bool { return other != m && strings.EqualFold(other.Name, m.Name) }) {
		return m.Path
	}
	return m.Name
}

// IsISO reports whether an image is one for a CD drive.
func IsISO(kind string) bool { return kind == "iso" }

// IsDiskImage reports whether a disk can be made from an image.
func IsDiskImage(kind string) bool {
	return slices.Contains([]string{"qcow2", "raw", "vmdk", "vhdx", "vpc", "vhd", "vdi"}, kind)
}

// IsImportable reports whether an image may be a part of a VM to import, such as its description, a disk or an archive.
func IsImportable(kind string) bool { return kind != "iso" && kind != "empty" }

// libraryTime limits a form's wait for the media library. A form may read it twice within viewTime.
const libraryTime = 3 * time.Second

// Library returns no images while a volume stalls, such as after the loss of its coordinator. The form then says
// so, and still works without an image.
func Library(a kit.Request) ([]*apipb.MediumInfo, error) {
	res, err := kit.ReadWithin(a, libraryTime, kit.Service.MediaList, &apipb.MediaListRequest{})
	if connect.CodeOf(err) == connect.CodeDeadlineExceeded {
		a.Said = a.T("A volume does not respond, so no images are offered. Reload the page to try again.")
		return nil, nil
	}
	return res.GetMedia(), err
}
