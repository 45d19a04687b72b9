package foreign

import (
	"fmt"
	"testing"
)

func TestVendorsOfAppliances(t *testing.T) {
	xen := func(name, value string) string {
		return fmt.Sprintf("<%s Name=%q><Value>%s</Value></%[1]s>", xenSetting, name, value)
	}
	nutanix := func(key, value string) string { return fmt.Sprintf("<NtnxConfig key=%q value=%q/>", key, value) }
	xenDisk := func(id int, name, at string) string {
		return item(id, ofExtent, "HostResource", "ovf:/disk/"+name, "Connection", at)
	}
	cpus := item(9, ofProcessor, "VirtualQuantity", "4")
	for _, c := range [][]string{
		{
			ovfWith("", "", cpus+xenDisk(1, "a", "device=1")+xenDisk(2, "b", "device=0")+
				item(3, ofEthernet, "Connection", sqlVM.GUID, "ElementName", "LAN")+xen("HVM_boot_params", "order=cd;firmware=uefi")+
				xen("platform", "secureboot=true;vtpm=true;cores-per-socket=2;novel=1")),
			"Sockets:2", "UEFI:true SecureBoot:true TPM:true", "Boot: ", "Network:LAN", "files:[b a]", "platform/novel",
		},
		{ovfWith("", "", xen("PV_bootloader", "pygrub")), "error: the VM is paravirtualised"},
		{ovfWith("", "", "<System><VirtualSystemType>xen-3.0-x64</VirtualSystemType></System>"), "error: the VM is paravirtualised"},
		{ovfWith("", "", xen("PV_bootloader", "pygrub")+xen("HVM_boot_policy", "BIOS order")+xen("HVM_boot_params", "dc")), "Boot:cd"},
		{
			ovfWith("", "<VtpmSection>"+nutanix("vtpmEnabled", "True")+"</VtpmSection>",
				cpus+nutanix("secure_boot", "True")+nutanix("num_sockets", "2")+nutanix("hardwareClockTimeZone", "Europe/Rome")),
			"CPUs:4 Sockets:2", "UEFI:true SecureBoot:true TPM:true LocalClock:true",
		},
		{
			`<Envelope><References><File id="1" href="g/1"/><File id="2" href="g/2"/></References><DiskSection><Disk diskId="1" fileRef="g/1"/>` +
				`<Disk diskId="2" fileRef="g/2" parentRef="g/1"/></DiskSection><VirtualSystem><VirtualHardwareSection>` +
				item(1, ofDisk, "HostResource", "g/1") + item(2, ofDisk, "HostResource", "g/2") +
				`</VirtualHardwareSection></VirtualSystem></Envelope>`,
			"files:[g/2]", "its snapshots",
		},
		{ovfWith("", "", cpus+`<ExtraConfig key="cpuid.coresPerSocket.cookie" value="2"/>`), "Sockets:2"},
		{vmxWith(`numvcpus = 8`, `cpuid.coresPerSocket.cookie = 4`), "Sockets:2"},
		{vmxWith(`numvcpus = 8`, `cpuid.coresPerSocket.cookie = 3`), "Sockets:1"},
		{vmxWith(`numvcpus = 8`, `cpuid.coresPerSocket.cookie = 8`, `cpuid.coresPerSocket = 2`), "Sockets:4"},
		{vmxWith(`numvcpus = 8`, `virtualHW.version = 20`), "Sockets:1"},
		{vmxWith(`numvcpus = 8`, `virtualHW.version = 19`), "Sockets:8"},
	} {
		checkSummary(t, []byte(c[0]), c[1:]...)
	}
}
