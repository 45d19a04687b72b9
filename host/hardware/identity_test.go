package hardware

import (
	"testing"

	"quorate/test/kit/fakeserver"
)

func TestDiskWithoutAnIdentityIsNotHealthy(t *testing.T) {
	s := fakeserver.New(t)
	s.Program("smartctl", `echo '{"smartctl": {"exit_status": 2}}'; exit 2`)
	disk := diskKey{Server{Root: s.Root}, s.Root + "/dev/sda", "sat"}
	if report, err := readSMART(t.Context(), s.Root+"/usr/bin/smartctl", disk); err == nil {
		t.Errorf("got the report %+v, want an error", report)
	}
}
