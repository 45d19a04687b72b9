package foreign

import "regexp"

// consequences explain the devices and settings that no parser reads, but whose loss a guest or its users notice. Each pattern matches
// their names in all formats.
var consequences = []struct {
	names *regexp.Regexp
	text  string
}{
	{
		regexp.MustCompile(`(?i)^(args|commandline|hookscript)$`),
		"its own arguments for QEMU, or its hook script: the guest lacks whatever they added",
	},
	{
		regexp.MustCompile(`(?i)^(smbios|sysinfo$|os/smbios$|(board-id|hw\.model|serialnumber)(\.|$)|CustomSerialNumber)`),
		"its own SMBIOS values, such as the manufacturer or the serial number, to which a licence may be bound",
	},
	{
		regexp.MustCompile(`(?i)^(usb(_xhci)?\.autoconnect\.|"smartcard)`),
		"the USB devices or smart cards that were connected to it, such as a licence dongle",
	},
	{
		regexp.MustCompile(`(?i)^("sharedfolder[0-9]|SharedFolders$|virtiofs[0-9])`),
		"the directories that the host shared with the guest",
	},
	{
		regexp.MustCompile(`(?i)(/filterref|^net[0-9]+/firewall|\.filter[0-9]+\.name)$`),
		"the firewall rules that the host applied to its NICs, if there were any",
	},
	{regexp.MustCompile(`(?i)/mtu$`), "the MTU that the host set for a NIC: check that its new network has the same"},
	{
		regexp.MustCompile(`(?i)/(iotune|bandwidth|rate|iops_limit|(m?bps|iops)(_rd|_wr)?)$|^cpulimit$`),
		"the limits on the load that it puts on CPUs, disks or networks",
	},
	{
		regexp.MustCompile(`(?i)^guestinfo\.(userdata|metadata|ovfenv|ignition)`),
		"the data from which the guest configures itself at boot (guestinfo): it may change its network settings",
	},
	{regexp.MustCompile(`(?i)^tools\.synctime(withhost)?$`), "that the host kept its clock right: give the guest a time server"},
	{regexp.MustCompile(`(?i)^"?watchdog( [^i]| i[^t]|$)`), "its watchdog device, which reset the guest when it hung"},
	{regexp.MustCompile(`(?i)^(launchSecurity|amd-sev|intel-tdx|settings/isolation/type)$`), "the encryption or isolation of its memory"},
	{regexp.MustCompile(`(?i)^"(nvdimm|memory nvdimm)|/locator$`), "its persistent memory, with the data in it"},
	{regexp.MustCompile(`(?i)^IsStateless$`), "that the guest's writes were discarded at each shutdown: they are kept now"},
}
