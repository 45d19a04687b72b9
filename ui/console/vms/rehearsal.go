package vms

import (
	"context"
	"fmt"
	"io/fs"
	"net/url"

	"quorate/cluster/api/apipb"
	"quorate/ui/console/i18n"
	"quorate/ui/console/kit"
	"quorate/ui/console/rehearsals"
	"quorate/ui/console/vmstart"
)

// rehearsedScreen is the page with the screen of a rehearsal's VM.
func rehearsedScreen(a kit.Request) error {
	subject := rehearsals.Subject(a.Query)
	v, err := rehearsals.ReadVM(a, subject)
	if err != nil {
		return err
	}
	a.Health = kit.Health{Sign: "off", Title: a.T("%s does not run in rehearsal %d.", v.Name, subject.Id)}
	if v.Running {
		a.Health = kit.Health{
			Sign: "vms", Title: a.T("%s runs in rehearsal %d.", v.Name, subject.Id), Texts: []string{a.T("What you change here is discarded.")},
		}
	}
	_, err = fs.Stat(a.Server.Files, remotes["/screen"].needs)
	a.View = &remoteView{
		Path: "/screen", Rehearsed: subject, There: err == nil, Allowed: true, Alone: a.Query.Has("alone"),
		Command: kit.Clusterctl("rehearsal vnc", fmt.Sprint(subject.Id), fmt.Sprint(subject.Number)).String(),
	}
	return nil
}

// dialRehearsed is the guestDialer for the screen of a rehearsal's VM.
func dialRehearsed(ctx context.Context, server *kit.Server, u kit.User, q url.Values) (*guestStream, *apipb.Chunk) {
	return rehearsals.Client(server, u).RehearsalVnc(ctx), &apipb.Chunk{Rehearsal: rehearsals.Subject(q)}
}

// rehearsalFields returns the fields that turn an import into a rehearsal.
func rehearsalFields(in kit.Input) []kit.Field {
	chosen := in.Ticked("rehearse")
	choice := kit.Tick(kit.Field{Name: "rehearse", Label: "Rehearse: boot it from its files, and import nothing"}, chosen)
	return append([]kit.Field{choice}, rehearsals.Fields(!chosen)...)
}

// planRehearsal is the plan of the import form if a rehearsal is chosen. flags are those of the VM's settings.
func planRehearsal(a kit.Request, in kit.Input, r *apipb.VmImportRequest, flags kit.Command) (kit.Plan, error) {
	if early, _ := vmstart.Early(in); early != nil {
		return kit.Plan{}, i18n.Fault("a rehearsal imports nothing: choose either it or the start at once")
	}
	command := kit.Clusterctl("vm import", r.Files...).With("--name", r.Name).And(flags).WithFlag("--rehearse")
	return rehearsals.Plan(a, in, []*apipb.VmImportRequest{r}, command)
}
