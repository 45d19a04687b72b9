// Package survey checks a server's prerequisites for a cluster: a time source, name resolution of the other
// servers, and installed programs.
//
// It is called by node/servers, for validation. It changes nothing, except for the temporary directory of
// ProbeTPM.
package survey

import (
	"context"
	"os"
	"os/exec"
	"slices"

	"quorate/cluster/api/apipb"
	"quorate/resources"
	"quorate/resources/vm"
)

// programs lists the programs that nodes run, with their Debian packages.
var programs = []*apipb.Program{
	{Name: "qemu-img", Use: "to create VM disks", Package: "qemu-utils", Required: true},
	{Name: "mkfs.ext4", Use: "for disks of groups with ext4", Package: "e2fsprogs"},
	{Name: "mkfs.xfs", Use: "for disks of groups with XFS", Package: "xfsprogs"},
	{Name: "exportfs", Use: "for NFS shares of groups", Package: "nfs-kernel-server"},
	{Name: "sshfs", Use: "to import VMs over SSH", Package: "sshfs"},
}

// hardware is what vm.Emulates can report, with the package that it needs.
var hardware = []struct{ name, text, use, from string }{
	{resources.HardwareUEFI, "UEFI firmware", "for VMs with UEFI", "ovmf"},
	{resources.HardwareSecureBoot, "Secure Boot firmware", "for VMs with Secure Boot", "ovmf"},
	{resources.HardwareTPM, "swtpm", "for VMs with a TPM", "swtpm"},
}

// agents is where the package resource-agents puts its agents.
const agents = "/usr/lib/ocf/resource.d/heartbeat"

// Programs lists what nodes run, and whether it is installed here.
func Programs() []*apipb.Program {
	var out []*apipb.Program
	for _, p := range programs {
		_, err := exec.LookPath(p.Name)
		out = append(out, &apipb.Program{Name: p.Name, Use: p.Use, Package: p.Package, Required: p.Required, Installed: err == nil})
	}
	emulates := vm.Emulates()
	for _, h := range hardware {
		out = append(out, &apipb.Program{Name: h.text, Use: h.use, Package: h.from, Installed: slices.Contains(emulates, h.name)})
	}
	_, err := os.Stat(agents)
	return append(out, &apipb.Program{
		Name: "OCF agents", Use: "for groups with agents of ocf:heartbeat", Package: "resource-agents", Installed: err == nil,
	})
}

// Take runs the survey for a validation request.
func Take(ctx context.Context, r *apipb.SurveyRequest) *apipb.SurveyResponse {
	return &apipb.SurveyResponse{
		Time: Time(ctx), Hosts: Resolve(ctx, r.Hosts), Programs: Programs(), Bridges: bridges(), Certificates: templateCertificates(),
	}
}
