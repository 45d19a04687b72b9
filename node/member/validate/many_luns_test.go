package validate

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"quorate/cluster/api/apipb"
	"quorate/host/disk"
)

func TestRunOutlastsDefaultTimeoutWhileLUNsRespond(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a, b := pair()
		addLUNs(40, a, b)
		a.at = func(q *apipb.ProbeLunRequest) {
			if q.Step == "latency" {
				<-time.After(20 * time.Second)
			}
		}
		began := time.Now()
		rep := validated(t, Options{}, a, b)
		if took := time.Since(began); took <= DefaultTimeout || rep.Errors+rep.Warnings != 0 {
			t.Errorf("the run took %v, with %d errors and %d warnings; want more than %v and no findings",
				took, rep.Errors, rep.Warnings, DefaultTimeout)
		}
	})
}

// addLUNs adds free LUNs that all nodes see.
func addLUNs(count int, nodes ...*fake) {
	for i := range count {
		url := fmt.Sprintf("iscsi://san/many/%d", i)
		lun := disk.NewMemory(8<<30, 512)
		lun.SetInfo(func(info *disk.Info) {
			*info = disk.Info{URL: url, ID: fmt.Sprintf("naa.1%02d", i), Serial: fmt.Sprint("M", i), Product: "M", Size: 8 << 30, BlockSize: 512}
		})
		for _, n := range nodes {
			n.luns[url] = lun
		}
	}
}
