package storage

import (
	"strings"

	"connectrpc.com/connect"

	"quorate/host/disk/iscsi"
)

// ReadPortals normalizes user-typed portals to host:port. One string may hold several, separated by commas. A
// number after a comma is a portal group tag, as iscsiadm prints it.
func ReadPortals(texts []string) ([]string, error) {
	var out []string
	for _, text := range texts {
		for i, one := range strings.Split(text, ",") {
			if i > 0 && strings.Trim(one, "0123456789 ") == "" {
				continue
			}
			portal, err := iscsi.ReadPortal(one)
			if err != nil {
				return nil, connect.NewError(connect.CodeInvalidArgument, err)
			}
			out = append(out, portal)
		}
	}
	return out, nil
}
