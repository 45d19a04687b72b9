// Package seed makes the medium for cloud-init that a request for a new machine asks for.
package seed

import (
	"cmp"
	"errors"

	"connectrpc.com/connect"

	"quorate/cluster"
	"quorate/cluster/api/apipb"
	"quorate/internal/cloudinit"
	"quorate/resources/vm"
)

func cloudConfig(r *apipb.CloudInit) cloudinit.Config {
	return cloudinit.Config{
		UserData: r.GetUserData(), Keys: r.GetSshKeys(), Hostname: r.GetHostname(), Address: r.GetAddress(), Gateway: r.GetGateway(), DNS: r.GetDns(),
	}
}

// writeSeed makes the medium for the first boot of a machine.
func writeSeed(c cloudinit.Config, path string, s vm.Settings) error {
	if cloudinit.IsHostname(s.Name) {
		c.Hostname = cmp.Or(c.Hostname, s.Name)
	}
	mac := ""
	if len(s.Networks) > 0 {
		mac = s.Networks[0].MAC
	}
	return c.Write(path, s.UUID, mac)
}

// checkSeed refuses what cloud-init would not understand, before anything is made. second: the medium goes
// into the second CD drive.
func checkSeed(c cloudinit.Config, cards int, second bool, format uint32) error {
	if second && format < cluster.MachineFormat {
		return connect.NewError(connect.CodeFailedPrecondition, errors.New("the medium for cloud-init needs a second CD drive, which nodes of an earlier version do not have: upgrade them, then run `clusterctl cluster upgrade`"))
	}
	if err := c.Check(cards); err != nil {
		return connect.NewError(connect.CodeInvalidArgument, err)
	}
	return nil
}

// Of returns what writes the medium for cloud-init that a request asks for, or nil if it asks for none.
func Of(r *apipb.VmCreateRequest, format uint32) (func(string, vm.Settings) error, error) {
	conf := cloudConfig(r.CloudInit)
	if conf.Empty() {
		return nil, nil
	}
	return func(path string, s vm.Settings) error { return writeSeed(conf, path, s) }, checkSeed(conf, len(r.Networks), r.Iso != "", format)
}

// OfClone is Of for a clone of a machine. It gets the user data and the keys of that machine's
// medium where the request has none.
func OfClone(r *apipb.VmCloneRequest, s vm.Settings, format uint32) (func(path, old string, s vm.Settings) error, error) {
	conf := cloudConfig(r.CloudInit)
	if conf.Empty() && !s.Seeded() {
		return nil, nil
	}
	return func(path, old string, s vm.Settings) error {
		if old != "" {
			was, err := cloudinit.Read(old)
			if err != nil {
				return err
			}
			if len(conf.UserData) == 0 {
				conf.UserData = was.UserData
			}
			if len(conf.Keys) == 0 {
				conf.Keys = was.Keys
			}
		}
		return writeSeed(conf, path, s)
	}, checkSeed(conf, len(s.Networks), s.ISO != "" && !s.Seeded(), format)
}
