package api

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"quorate/cluster/api/apipb"
	pb "quorate/cluster/clusterpb"
	"quorate/resources/vm"
	"quorate/test/kit/skip"
)

func TestImportMapsVLANsAndSetsTheIdentity(t *testing.T) {
	skip.IfShort(t)
	r, folder, _ := importRig(t)
	lan := bridge(t)
	r.state(func(s *pb.State) {
		s.VirtualNetworks = map[string]*pb.VirtualNetwork{"Plain": {Name: "Plain", Bridge: lan}, "DMZ": {Name: "DMZ", Bridge: lan}}
	})
	file := filepath.Join(folder, "vm.xml")
	nic := `<interface><source bridge="sw"/><mac address="02:00:00:00:00:%d"/><vlan><tag id="%[1]d"/></vlan></interface>`
	write(t, file, []byte(`<domain><memory>65536</memory><devices><disk><source file="raw"/></disk>`+
		fmt.Sprintf(nic, 10)+fmt.Sprintf(nic, 20)+`</devices></domain>`))
	to := func(from string, vlan *uint32, network string) []*apipb.ImportNetwork {
		return []*apipb.ImportNetwork{{From: from, FromVlan: vlan, Network: network}}
	}
	// Each NIC is shown with its network, and its former, own and effective VLAN.
	for i, c := range []struct {
		q    *apipb.VmImportRequest
		want string
	}{
		{&apipb.VmImportRequest{}, "Plain 10 10 10;Plain 20 20 20;"},
		{&apipb.VmImportRequest{Networks: to("sw", new(uint32(20)), "DMZ")}, "Plain 10 10 10;DMZ 20 20 20;"},
		{&apipb.VmImportRequest{Networks: to("sw", new(uint32(0)), "DMZ")}, `no NIC on "sw@0"`},
		{&apipb.VmImportRequest{Vlans: []string{"none", "042"}}, "Plain 10 0 0;Plain 20 42 42;"},
		{&apipb.VmImportRequest{Vlans: []string{"keep", "4095"}}, "4094"},
		{&apipb.VmImportRequest{Vlans: []string{"1", "2", "3"}}, "more VLANs"},
		{&apipb.VmImportRequest{Macs: []string{"keep", "00-15-5D-00-00-01"}}, "02:00:00:00:00:10 00:15:5d:00:00:01"},
		{&apipb.VmImportRequest{Macs: []string{"", "New"}}, "02:00:00:00:00:10 52:54:00:"},
		{&apipb.VmImportRequest{Macs: []string{"020000000020"}}, "two NICs"},
		{&apipb.VmImportRequest{Macs: []string{"01:00:5e:00:00:01"}}, "is not the MAC address"},
		{&apipb.VmImportRequest{Uuid: "{01020304-0506-0708-090A-0B0C0D0E0F10}"}, "01020304-0506-0708-090a-0b0c0d0e0f10"},
		{&apipb.VmImportRequest{Uuid: "1234"}, "is not the UUID"},
	} {
		c.q.Name = fmt.Sprint("case", i)
		c.q.Files = []string{file}
		c.q.Networks = append(c.q.Networks, to("", nil, "Plain")...)
		res, err := importVM(t, r.root, c.q)
		got := fmt.Sprint(err)
		if err == nil {
			got = importedIdentity(t, res)
		}
		if !strings.Contains(got, c.want) {
			t.Errorf("VmImport(%v) = %s, want %q", c.q, got, c.want)
		}
	}
}

func importedIdentity(t *testing.T, res *apipb.VmImportResponse) string {
	t.Helper()
	s, err := vm.Load(res.Folder)
	if err != nil {
		t.Fatal(err)
	}
	var b strings.Builder
	for i, n := range s.Networks {
		fmt.Fprintf(&b, "%s %d %d %d;", n.Name, res.Cards[i].FromVlan, n.VLAN, res.Cards[i].Vlan)
	}
	fmt.Fprintln(&b, res.Left, s.Networks[0].MAC, s.Networks[1].MAC, s.UUID)
	return b.String()
}
