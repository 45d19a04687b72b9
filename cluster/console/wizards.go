package console

import (
	"strings"

	"connectrpc.com/connect"

	"quorate/cluster/api/apipb"
	"quorate/cluster/api/apipb/apipbconnect"
	"quorate/internal/quantity"
)

// wizards returns the wizards by their names in URLs.
func wizards() map[string]wizard { return merged(clusterWizards(), vmWizards()) }

type service = apipbconnect.ClusterServiceClient

func volumesOf(a viewRequest) (out []option) {
	for _, v := range a.Status.Volumes {
		if v.State == "online" {
			out = append(out, option{Value: v.Name, Text: v.Name, Hint: quantity.Text(max(0, v.Size-v.Used)) + " " + a.T("free")})
		}
	}
	return out
}

var errNoVolume = fault("there is no shared volume that is online: add one under Storage")

// mediaOf returns the uploaded images of the given kinds.
func mediaOf(a viewRequest, kinds ...string) ([]option, error) {
	res, err := a.api.MediaList(a.ctx, connect.NewRequest(&apipb.MediaListRequest{}))
	if err != nil {
		return nil, err
	}
	var out []option
	for _, m := range res.Msg.Media {
		for _, kind := range kinds {
			if strings.EqualFold(m.Kind, kind) {
				out = append(out, option{Value: m.Name, Text: m.Name, Hint: quantity.Text(m.Size)})
			}
		}
	}
	return out, nil
}

func networksOf(a viewRequest) []option {
	out := []option{{Text: a.T("none")}}
	for _, n := range a.Status.VirtualNetworks {
		out = append(out, option{Value: n.Name, Text: n.Name})
	}
	return out
}

// typedName confirms an irreversible action: it fails unless the user typed the object's name.
func typedName(in input, name string) error {
	if !strings.EqualFold(in.get("confirm"), name) {
		return fault("type %s to confirm, not %q", name, in.get("confirm"))
	}
	return nil
}
