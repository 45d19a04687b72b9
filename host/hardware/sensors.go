package hardware

import (
	"context"
	"strings"
)

// thresholdAlarms has the status codes of threshold sensors (ipmi_sdr_get_thresh_status in ipmitool's lib/ipmi_sdr.c).
var thresholdAlarms = map[string]struct {
	detail string
	severe bool
}{
	"lnc": {"Lower Non-Critical", false},
	"unc": {"Upper Non-Critical", false},
	"lcr": {"Lower Critical", true},
	"ucr": {"Upper Critical", true},
	"lnr": {"Lower Non-Recoverable", true},
	"unr": {"Upper Non-Recoverable", true},
}

// Sensors reports the IPMI sensors that are beyond a threshold or in a fault state. It uses only the local interface of the BMC.
func (s Server) Sensors(ctx context.Context) (Result, error) {
	return s.runIPMICheck(ctx, "sensors", "sdr", parseSensors)
}

// parseSensors reads lines of the form "name | number | status | entity | reading or states" (ipmi_sdr_print_sensor_fc in
// lib/ipmi_sdr.c). A discrete sensor has the status "ok" whenever it is readable, so only its states reveal a fault.
func parseSensors(output toolOutput) ([]Finding, error) {
	var findings []Finding
	sensors := 0
	for line := range strings.Lines(output.stdout) {
		columns := splitColumns(line)
		if len(columns) != 5 {
			continue
		}
		sensors++
		name := columns[0]
		if alarm, known := thresholdAlarms[columns[2]]; known {
			findings = append(findings, Finding{Kind: SensorAlarm, Part: name, Detail: alarm.detail, Severe: alarm.severe})
			continue
		}
		for state := range strings.SplitSeq(columns[4], ", ") {
			if severe, isFault := ipmiFaults[stateKey(state)]; isFault {
				findings = append(findings, Finding{Kind: SensorAlarm, Part: name, Detail: state, Severe: severe})
			}
		}
	}
	// One unreadable sensor must not hide the others, so the exit status matters only if no sensor was listed.
	if sensors == 0 && (output.status != 0 || output.stdout != "") {
		return nil, output.failure()
	}
	return findings, nil
}
