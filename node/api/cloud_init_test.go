package api

import (
	"bytes"
	"os"
	"path/filepath"
	"testing"

	"connectrpc.com/connect"

	"quorate/cluster"
	"quorate/cluster/api/apipb"
	pb "quorate/cluster/clusterpb"
	"quorate/resources/vm"
)

// TestMachineWithCloudInit checks that the cloud-init image goes into the free drive, and has the VM's own
// UUID.
func TestMachineWithCloudInit(t *testing.T) {
	r := newMediaRig(t)
	r.state(func(s *pb.State) { s.Cluster = &pb.Cluster{Format: cluster.PreviousFormat} })
	if _, err := r.add(t, &apipb.MediumStart{Name: "install.iso", Volume: "Volume1"}, "a medium", true); err != nil {
		t.Fatal(err)
	}
	for name, iso := range map[string]string{"web1": "", "web2": "install.iso"} {
		res, err := r.admin.VmCreate(t.Context(), connect.NewRequest(&apipb.VmCreateRequest{
			Name: name, Volume: "Volume2", MemoryMib: 64, Cpus: 1, DiskSize: 1 << 20, Iso: iso,
			CloudInit: &apipb.CloudInit{UserData: []byte("#cloud-config\npackages: [nginx]\n")},
		}))
		if err != nil || !res.Msg.CloudInit {
			t.Fatalf("VmCreate = %v, %v; want a VM with cloud-init", res, err)
		}
		s, err := vm.Load(res.Msg.Folder)
		if err != nil {
			t.Fatal(err)
		}
		medium := s.ISO
		if iso != "" {
			medium = s.Drivers
		}
		text, err := os.ReadFile(filepath.Join(res.Msg.Folder, medium))
		if err != nil {
			t.Fatal(err)
		}
		for _, part := range []string{"packages: [nginx]", "instance-id: " + s.UUID, "local-hostname: " + name} {
			if !bytes.Contains(text, []byte(part)) {
				t.Errorf("the cloud-init image of %s does not contain %q", name, part)
			}
		}
	}
	_, err := r.admin.VmCreate(t.Context(), connect.NewRequest(&apipb.VmCreateRequest{
		Name: "web3", Volume: "Volume2", MemoryMib: 64, Cpus: 1, DiskSize: 1 << 20, CloudInit: &apipb.CloudInit{Address: "192.0.2.10/24"},
	}))
	wantError(t, "an address without a card", err, connect.CodeInvalidArgument, "--network")
	if _, err := os.Stat(filepath.Join(r.storage, "Volume2/web3")); !os.IsNotExist(err) {
		t.Errorf("Stat of the VM's directory = %v, want not exist", err)
	}
}
