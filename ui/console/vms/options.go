package vms

import "quorate/ui/console/kit"

// The choices of the forms for VMs. The first option of a setting is its default.

func booleanOptions(p *kit.Page) []kit.Option {
	return []kit.Option{{Value: "false", Text: p.T("no")}, {Value: "true", Text: p.T("yes")}}
}

func watchActionOptions(p *kit.Page) []kit.Option {
	return []kit.Option{
		{Value: "event", Text: p.T("record an event")},
		{Value: "reset", Text: p.T("reset the VM")},
		{Value: "move", Text: p.T("restart it on another node")},
	}
}
