package agent

import (
	"google.golang.org/protobuf/proto"

	"quorate/cluster/api/apipb"
	pb "quorate/cluster/clusterpb"
	"quorate/cluster/names"
	"quorate/cluster/names/namespb"
)

// Resolve replaces the user-typed names in a request with their spelling in the database. known is true if
// all named objects exist.
func (a *Agent) Resolve(msg proto.Message) (known bool, err error) {
	a.DB.View(func(s *pb.State) {
		if known, err = names.Resolve(s, msg); err != nil {
			return
		}
		if r, is := msg.(*apipb.ResourceSetRequest); is && r.Settings["volume"] != "" {
			r.Settings["volume"], err = names.Find(s, namespb.Kind_VOLUME, r.Settings["volume"])
		}
	})
	return known, err
}
