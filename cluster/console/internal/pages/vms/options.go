package vms

import "quorate/cluster/console/internal/ui"

// The choices of the forms for VMs. The first option of a setting is its default.

var firmwareOptions = []ui.Option{{Value: "bios", Text: "BIOS"}, {Value: "uefi", Text: "UEFI"}}

func systemOptions(p *ui.Page) []ui.Option {
	return []ui.Option{{Value: "linux", Text: "Linux"}, {Value: "windows", Text: "Windows"}, {Value: "other", Text: p.T("another one")}}
}

// systemName returns the name of a guest's operating system, or "" if that is not set.
func systemName(p *ui.Page, os string) string {
	if os == "" {
		return ""
	}
	return ui.OptionText(systemOptions(p), os)
}

func booleanOptions(p *ui.Page) []ui.Option {
	return []ui.Option{{Value: "false", Text: p.T("no")}, {Value: "true", Text: p.T("yes")}}
}

func clockOptions(p *ui.Page) []ui.Option {
	return []ui.Option{{Value: "utc", Text: "UTC"}, {Value: "local", Text: p.T("local time")}}
}

func bootOptions(p *ui.Page) []ui.Option {
	return []ui.Option{{Value: "disk", Text: p.T("Disk")}, {Value: "cd", Text: p.T("CD drive")}, {Value: "network", Text: p.T("Network")}}
}

func shutdownOptions(p *ui.Page) []ui.Option {
	return []ui.Option{{Value: "restart", Text: p.T("start it again")}, {Value: "stay-off", Text: p.T("leave it off")}}
}

func freezeOptions(p *ui.Page) []ui.Option {
	return []ui.Option{
		{Value: "auto", Text: p.T("automatically")}, {Value: "always", Text: p.T("always")}, {Value: "never", Text: p.T("never")},
	}
}

func failbackOptions(p *ui.Page) []ui.Option {
	return []ui.Option{{Value: "never", Text: p.T("never")}, {Value: "at-once", Text: p.T("immediately")}}
}

func watchActionOptions(p *ui.Page) []ui.Option {
	return []ui.Option{
		{Value: "event", Text: p.T("record an event")},
		{Value: "reset", Text: p.T("reset the VM")},
		{Value: "move", Text: p.T("restart it on another node")},
	}
}
