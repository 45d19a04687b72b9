package console

import (
	"strings"

	"quorate/cluster/api/apipb/apipbconnect"
	"quorate/internal/quantity"
)

// wizards returns the wizards by their names in URLs.
func wizards() map[string]wizard { return merged(clusterWizards(), vmWizards(), accountWizards()) }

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

// typedName confirms an irreversible action: it fails unless the user typed the object's name.
func typedName(in input, name string) error {
	if !strings.EqualFold(in.get("confirm"), name) {
		return fault("type %s to confirm, not %q", name, in.get("confirm"))
	}
	return nil
}
