package promise

import (
	"cmp"

	"quorate/cluster/rules/ups"
	"quorate/internal/catalog"
	"quorate/internal/message"
)

// power makes one finding for the UPS, and one for each node that cannot read it.
func (j *judging) power() {
	if j.s.Ups == nil {
		return
	}
	var outage *message.Entry
	alarms := map[string]message.Text{}
	for _, n := range j.up {
		check := ups.ReportOf(j.s, n)
		if check == nil {
			j.add(catalog.UPSNotYetRead, n.Name, message.Text{})
			continue
		}
		if check.Fault != "" {
			j.add(catalog.UPSUnreadable, n.Name, message.Plain(check.Fault))
		}
		outage = cmp.Or(outage, ups.Outages[check.State])
		for _, symbol := range check.Alarms {
			if alarm := ups.Alarms[symbol]; alarm != nil {
				alarms[symbol] = alarm.With()
			}
		}
	}
	if outage != nil {
		j.add(catalog.UPSOnBattery, "", outage.With())
	} else if len(alarms) > 0 {
		j.add(catalog.UPSHasAlarm, "", message.Join(sorted(alarms), "; "))
	}
}
