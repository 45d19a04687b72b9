package hardware

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"
	"unicode"
	"unicode/utf8"
)

const (
	sampleMDStat = `Personalities : [raid0] [raid1] [raid5]
md0 : active raid1 sdb1[1](W)(F) sda1[0]
      1024 blocks super 1.2 [2/1] [U_]
      [==>..................]  recovery = 12.5% (128/1024) finish=1.0min speed=100K/sec

md1 : active (auto-read-only) raid1 sdc[2](F) sdd[1] sde[0]
      1024 blocks super 1.2 [2/2] [UU]

md2 : broken raid0 sdf[0] sdg[1]
      2048 blocks super 1.2 512k chunks

md127 : inactive sdh[0](S)
      5201 blocks super external:imsm

unused devices: <none>
`
	sampleSensors = `Inlet Temp       | 04h | unc |  7.1 | 43 degrees C
Fan1             | 30h | lcr |  7.1 | 0 RPM
Fan2             | 31h | ns  |  7.1 | No Reading
PS1 Status       | 62h | ok  | 10.1 | Presence detected, AC out-of-range, but present
PS2 Status       | 63h | ok  | 10.2 | Presence detected, Power Supply AC lost
Drive 0          | 70h | ok  | 26.1 | Predictive Failure Deasserted
Drive 1          | 71h | ok  | 26.2 | Drive Present, Parity Check In Progress
`
	sampleEventLog = `   1 | 03/01/26 | 10:00:00 UTC | Processor CPU1 | IERR | Asserted
   2 | 03/09/2026 | 10:00:00 | Memory DIMM | Uncorrectable ECC (Bank 1 | A1) | Asserted
   3 | 03/09/26 | 10:00:00 UTC | Power Supply PS1 | Failure detected () | Asserted
   4 |  Pre-Init  |0000000012| Power Supply PS1 | Failure detected | Deasserted
   5 | 03/09/26 | 10:00:00 UTC | Power Unit PU | Redundancy Lost | Asserted
   6 | 03/09/26 | 10:01:00 UTC | Power Unit PU | Fully Redundant | Asserted
   7 | 03/09/26 | 11:00:00 UTC | Fan F1 | Lower Non-critical going low  | Asserted | Reading 300 < Threshold 500 RPM
   8 | 03/09/26 | 11:00:00 UTC | OEM record c1 | 000000 | 000000000000
   9 | 03/09/26 | 11:00:00 UTC | Watchdog2 WD | Hard reset | Asserted
   a | 03/09/36 | 11:00:00 UTC | Processor CPU2 | IERR | Asserted
`
	sampleATA = `{"in_smartctl_database":true,"smart_status":{"passed":true},"ata_smart_attributes":{"table":[
{"name":"Reallocated_Sector_Ct","when_failed":"now","flags":{"prefailure":true}},
{"name":"Airflow_Temperature_Cel","when_failed":"now"},{"name":"Spin_Up_Time","when_failed":"past"},
{"name":"Current_Pending_Sector","raw":{"value":8}},{"name":"Offline_Uncorrectable"},{"name":"Wear_Leveling_Count","value":7}]}}`
)

func smartFindings(output string) []Finding {
	report, _ := parseSMART(toolOutput{stdout: output})
	return normalizeFindings(report.findings("d"))
}

func sensorFindings(output string) []Finding {
	findings, _ := parseSensors(toolOutput{stdout: output})
	return normalizeFindings(findings)
}

func TestSamples(t *testing.T) {
	wantFindings(t, normalizeFindings(parseMDStat(sampleMDStat).Findings),
		Finding{RAIDDegraded, "md2", "broken", true}, Finding{RAIDDegraded, "md0", "[U_], sdb1 failed", false})
	wantFindings(t, sensorFindings(sampleSensors),
		Finding{SensorAlarm, "Fan1", "Lower Critical", true}, Finding{SensorAlarm, "PS2 Status", "Power Supply AC lost", true},
		Finding{SensorAlarm, "Inlet Temp", "Upper Non-Critical", false}, Finding{SensorAlarm, "PS1 Status", "AC out-of-range", false})
	wantFindings(t, normalizeFindings(parseEventLog(sampleEventLog, testNow)),
		Finding{LoggedEvent, "Memory DIMM", "Uncorrectable ECC (Bank 1 A1)", true},
		Finding{LoggedEvent, "Fan F1", "Lower Non-critical going low", false})
	wantFindings(t, smartFindings(sampleATA), Finding{DiskFailing, "d", "Reallocated_Sector_Ct", true},
		Finding{DiskFailing, "d", "Current_Pending_Sector", false}, Finding{DiskWorn, "d", "93%", false})
	wantFindings(t, smartFindings(`{"smart_status":{"passed":false},"nvme_smart_health_information_log":{"critical_warning":2}}`),
		Finding{DiskFailing, "d", "temperature outside its limits", false})
}

func TestWearIsReportedFromTheThreshold(t *testing.T) {
	for _, format := range []string{
		`{"nvme_smart_health_information_log":{"percentage_used":%d}}`,
		`{"ata_device_statistics":{"pages":[{"table":[{"name":"Percentage Used Endurance Indicator","value":%d}]}]}}`,
	} {
		for used := range 256 {
			if got := smartFindings(fmt.Sprintf(format, used)); (len(got) == 1) != (used >= 90) {
				t.Errorf("%d%% used: got %v", used, got)
			}
		}
	}
}

func TestArrayIsSevereBeyondItsParity(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 1))
	for range 200 {
		parity := 1 + random.IntN(2)
		missing := random.IntN(4)
		slots := strings.Repeat("U", 1+random.IntN(8)) + strings.Repeat("_", missing)
		content := fmt.Sprintf("md0 : active raid%d sda[0]\n      8 blocks [%s]\n", 4+parity, slots)
		var want []Finding
		if missing > 0 {
			want = append(want, Finding{RAIDDegraded, "md0", "[" + slots + "]", missing > parity})
		}
		wantFindings(t, parseMDStat(content).Findings, want...)
	}
}

func TestLastEventOfASensorDecides(t *testing.T) {
	random := rand.New(rand.NewPCG(2, 2))
	for range 200 {
		var log strings.Builder
		var faulty [4]bool
		for hours := 300; hours > 0; hours -= 1 + random.IntN(60) {
			sensor := random.IntN(len(faulty))
			direction := []string{"Asserted", "Deasserted"}[random.IntN(2)]
			stamp := testNow.Add(-time.Duration(hours) * time.Hour).Format("01/02/06 | 15:04:05 MST")
			fmt.Fprintf(&log, "1 | %s | PS%d | Failure detected | %s\n", stamp, sensor, direction)
			faulty[sensor] = direction == "Asserted" && hours <= 7*24
		}
		var want []Finding
		for sensor, isFaulty := range faulty {
			if isFaulty {
				want = append(want, Finding{LoggedEvent, fmt.Sprint("PS", sensor), "Failure detected", true})
			}
		}
		wantFindings(t, normalizeFindings(parseEventLog(log.String(), testNow)), want...)
	}
}

func TestSensorFindingsDoNotDependOnReadings(t *testing.T) {
	random := rand.New(rand.NewPCG(3, 3))
	for range 100 {
		changed := strings.ReplaceAll(sampleSensors, "43 degrees", fmt.Sprint(random.IntN(200), " degrees"))
		wantFindings(t, sensorFindings(changed), sensorFindings(sampleSensors)...)
	}
}

func TestLimitKeepsSevereFindings(t *testing.T) {
	var findings []Finding
	for i := range 50 {
		findings = append(findings, Finding{Part: fmt.Sprint(i, "\x1b\xff", strings.Repeat("€", 99)), Severe: i == 49})
	}
	checkResultContract(t, findings)
	if !normalizeFindings(findings)[0].Severe {
		t.Error("the severe finding was dropped")
	}
}

func checkResultContract(t *testing.T, findings []Finding) {
	findings = normalizeFindings(findings)
	if len(findings) > 20 || !slices.IsSortedFunc(findings, compareFindings) {
		t.Errorf("too many or unsorted: %v", findings)
	}
	for _, finding := range findings {
		for _, text := range []string{finding.Part, finding.Detail} {
			if len(text) > 200 || !utf8.ValidString(text) || strings.ContainsFunc(text, unicode.IsControl) {
				t.Errorf("bad text %q", text)
			}
		}
	}
}

func FuzzParsers(f *testing.F) {
	for _, sample := range []string{sampleMDStat, sampleSensors, sampleEventLog, sampleATA} {
		f.Add(sample)
	}
	f.Fuzz(func(t *testing.T, input string) {
		checkResultContract(t, parseMDStat(input).Findings)
		checkResultContract(t, parseEventLog(input, testNow))
		checkResultContract(t, sensorFindings(input))
		checkResultContract(t, smartFindings(input))
	})
}
