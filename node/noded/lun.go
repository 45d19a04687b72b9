package noded

import (
	"context"

	"quorate/host/disk"
	"quorate/host/disk/iscsi"
	"quorate/host/disk/open"
	"quorate/node/noded/keeperpb"
)

// openLUN opens a LUN by its URL's scheme.
func (o Options) openLUN(ctx context.Context, l *keeperpb.Lun, purpose string) (disk.LUN, error) {
	portals := o.portals
	if l.OnePortal {
		portals = nil
	}
	name := l.InitiatorName
	if name == "" {
		name = o.InitiatorName
	}
	return open.Open(ctx, l.Url, open.Options{
		InitiatorName: name, Purpose: purpose, Log: o.Log, Portals: portals,
		CHAP: iscsi.CHAP{User: l.ChapUser, Password: l.ChapPassword, PeerUser: l.ChapPeerUser, PeerPassword: l.ChapPeerPassword},
	})
}
