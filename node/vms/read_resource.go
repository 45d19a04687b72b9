package vms

import (
	"quorate/cluster/api/apipb"
	pb "quorate/cluster/clusterpb"
	"quorate/internal/input/choice"
	"quorate/node/member"
	"quorate/resources"
)

// ReadType normalizes the resource type in a request.
func ReadType(r *apipb.ResourceSetRequest) {
	var names []string
	for _, t := range resources.Types {
		names = append(names, t.Name)
	}
	if name, known := choice.Among(r.Type, names); known {
		r.Type = name
	}
}

// readResource normalizes the type and the settings in a request. Unknown values are left for the database to
// refuse.
func readResource(m *member.Member, r *apipb.ResourceSetRequest) error {
	ReadType(r)
	is := r.Type
	m.DB.View(func(s *pb.State) {
		for _, have := range s.Groups[r.Group].GetResources() {
			if have.Name == r.Name {
				is = have.Type
			}
		}
	})
	typ, err := resources.TypeNamed(is)
	if err != nil {
		return nil //nolint:nilerr // the database refuses an unknown type
	}
	r.Settings, err = typ.ReadSettings(r.Settings)
	return err
}
