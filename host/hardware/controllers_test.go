package hardware

import "testing"

func TestSmartArrayIsUncheckedAndItsDisksAreWatched(t *testing.T) {
	f := newFakeServer(t)
	f.disk("sda", "pci0000:00/0000:03:00.0/host0/target0:1:0/0:1:0:0", "raid_level=RAID 1(+0)")
	f.write("/sys/class/scsi_host/host0", "proc_name=hpsa")
	f.tool("smartctl", `case "$*" in
*cciss,0*) echo '{"scsi_model_name":"SAS","serial_number":"A","scsi_error_counter_log":{"write":{"total_uncorrected_errors":4}}}';;
*cciss,1*) [ -e pulled ] && echo '{}' || echo '{"scsi_model_name":"SAS","serial_number":"B"}';;
*cciss,2*) echo '{"scsi_model_name":"SAS","serial_number":"C"}';;
*) echo '{}';;
esac`)
	want := []Finding{
		{ArrayUnchecked, "sda (M1)", "", false}, {DiskFailing, "sda cciss,0 (SAS, serial A)", "uncorrected write errors", false},
	}
	result, err := f.Disks(t.Context())
	f.must(err)
	wantFindings(t, result.Findings, want...)
	f.write("/", "pulled=")
	result, err = f.Disks(t.Context())
	f.must(err)
	vanished := Finding{DiskFailing, "(SAS, serial B)", "it has vanished from its RAID controller", false}
	wantFindings(t, result.Findings, want[0], vanished, want[1])
}

func TestUnreadableSectorsOfSSDs(t *testing.T) {
	for ssd, want := range map[string]int{
		`"in_smartctl_database":true,"ata_smart_attributes":{"table":[{"name":"Pending_Sector_Count","raw":{"value":24}}]}`:   1,
		`"in_smartctl_database":false,"ata_smart_attributes":{"table":[{"name":"Offline_Uncorrectable","raw":{"value":96}}]}`: 0,
	} {
		if got := smartFindings(`{"rotation_rate":0,` + ssd + `}`); len(got) != want {
			t.Errorf("%s has the findings %v, want %d", ssd, got, want)
		}
	}
}
