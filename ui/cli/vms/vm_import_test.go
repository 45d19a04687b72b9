package vms

import (
	"testing"

	"google.golang.org/protobuf/proto"

	"quorate/cluster/api/apipb"
)

func TestImportNetworkMayNameAVLAN(t *testing.T) {
	for flag, want := range map[string]*apipb.ImportNetwork{
		"LAN@020=a":  {From: "LAN", FromVlan: new(uint32(20)), Network: "a"},
		"x@5@0=a":    {From: "x@5", FromVlan: new(uint32(0)), Network: "a"},
		"LAN@home=a": {From: "LAN@home", Network: "a"},
	} {
		c := cmdVMImport{networks: []string{flag}}
		if err := c.chooseNetworks(); err != nil || !proto.Equal(c.req.Networks[0], want) {
			t.Errorf("--network %s = %v, %v; want %v", flag, c.req.Networks, err, want)
		}
	}
}
