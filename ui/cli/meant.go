package cli

import (
	"quorate/cluster/api/apipb"
	"quorate/cluster/names"
	"quorate/cluster/names/namespb"
)

// meantNode, meantGroup and meantVolume resolve a typed name case-insensitively against a status response. An
// unknown name is returned unchanged.
func meantNode(s *apipb.StatusResponse, typed string) string {
	return names.Among(nodeNames(s), namespb.Kind_NODE, typed)
}

func meantGroup(s *apipb.StatusResponse, typed string) string {
	var have []string
	for _, g := range s.Groups {
		have = append(have, g.Name)
	}
	return names.Among(have, namespb.Kind_GROUP, typed)
}

func meantVolume(s *apipb.StatusResponse, typed string) string {
	return names.Among(volumeNames(s), namespb.Kind_VOLUME, typed)
}
