// Package hyperv makes the .vmcx and .VMRS files of Hyper-V for tests.
//
// Caveats: Hyper-V itself has never read these files.
package hyperv

import (
	"cmp"
	"fmt"
	"maps"
	"strings"
)

// VM is what a .vmcx file describes.
type VM struct {
	// GUID is both the VM's ID and its BIOS GUID.
	Name, GUID string
	// MemoryMiB defaults to 64, CPUs and Generation to 1.
	MemoryMiB, CPUs, Generation int
	SecureBoot, TPM             bool
	// Disks are paths on the Hyper-V host. Generation 1 has the first two on IDE.
	Disks []string
	NICs  []NIC
	// More adds or replaces keys, by their paths below configuration.
	More map[string]any
}

// NIC is a synthetic network adapter.
type NIC struct {
	Switch, MAC string
	VLAN        int
}

// The nodes of devices, for VM.More.
const (
	BIOS = "_ac6b8dc1-3257-4a70-b1b2-a9c9215659ad_/"
	IDE  = "_83f8638b-8dca-4152-9eda-2ca8b33039b4_/"
	SCSI = "_00000000-0000-0000-0000-00000000000a_/"
)

// VMCX returns the settings file of a VM.
func VMCX(vm VM) []byte { return File(vm.Keys()) }

// Keys returns the content of the VM's settings file.
func (vm VM) Keys() map[string]any {
	keys := map[string]any{
		"properties/name": vm.Name, "properties/subtype": max(0, vm.Generation-1), "properties/version": 0x900,
		"settings/memory/bank/size": cmp.Or(vm.MemoryMiB, 64), "settings/processors/count": cmp.Or(vm.CPUs, 1),
		BIOS + "secure_boot_enabled": vm.SecureBoot, "security/settings/tpm_enabled": vm.TPM,
	}
	if vm.GUID != "" {
		keys["properties/global_id"] = vm.GUID
		keys[BIOS+"bios_guid"] = "{" + vm.GUID + "}"
	}
	for i, path := range vm.Disks {
		controller := SCSI
		if vm.Generation < 2 && i < 2 {
			controller = IDE
		}
		drive := fmt.Sprintf("%scontroller0/drive%d/", controller, i)
		keys[drive+"type"] = "VHD"
		keys[drive+"pathname"] = path
	}
	for i, nic := range vm.NICs {
		instance := fmt.Sprintf("%08X-0000-0000-0000-00000000000B", 999-i) // only the manifest has the order
		keys[fmt.Sprintf("manifest/vdev%03d/device", i+1)] = "2fc216b0-d2e2-4967-9b6d-b8a5c9ca2778"
		keys[fmt.Sprintf("manifest/vdev%03d/instance", i+1)] = instance
		node := "_" + strings.ToLower(instance) + "_/"
		keys[node+"MacAddress"] = cmp.Or(strings.ToUpper(strings.ReplaceAll(nic.MAC, ":", "-")), "00-00-00-00-00-00")
		keys[node+"IsConnected"] = nic.Switch != ""
		keys[node+"Connection/AltSwitchName"] = nic.Switch
		if nic.VLAN != 0 {
			setting := "Connection/Feature_952C5004-4465-451C-8CB8-FA9AB382B773/Setting_" + instance
			keys[node+setting+"/Data"] = pack(uint32(1), uint16(nic.VLAN), [22]byte{})
		}
	}
	maps.Copy(keys, vm.More)
	out := map[string]any{}
	for path, value := range keys {
		out["configuration/"+path] = value
	}
	return out
}

// VMRS returns the runtime state file of a VM that is saved, or else off.
func VMRS(saved bool) []byte {
	keys := map[string]any{"configuration/properties/version": 0x900}
	if saved {
		keys["savedstate/VmVersion"] = 0x900
		keys["savedstate/savedVM/partition_state"] = make([]byte, page)
	}
	return File(keys)
}
