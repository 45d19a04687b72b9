package rehearsal

import (
	"cmp"
	"path"
	"strings"

	"quorate/cluster/api/apipb"
	"quorate/cluster/report"
	"quorate/internal/catalog"
	"quorate/internal/message"
	"quorate/internal/message/messagepb"
	"quorate/internal/rpcerr"
)

// The limits of the texts in a report that come from files, in bytes.
const (
	maxName   = 200
	maxReason = 1000
)

func shorten(text string, most int) string {
	return strings.ToValidUTF8(text[:min(len(text), most)], "")
}

// labelOf returns the name of a VM whose files have not been read.
func labelOf(r *apipb.VmImportRequest) string {
	return shorten(cmp.Or(r.Name, r.Vm, path.Base(cmp.Or(r.Files...))), maxName)
}

// reasonFor returns an error about the VM of a request as the report shows it.
func reasonFor(r *apipb.VmImportRequest, err error) message.Text {
	if err == nil {
		return message.Text{}
	}
	text := rpcerr.TextOf(err)
	if catalog.Contains(text, catalog.ImportedFileChanged) { // its remedy is for an import
		return catalog.RehearsedFileChanged.With()
	}
	shown := shorten(text.String(), maxReason)
	if r.RemoteMount != "" {
		shown = shorten(strings.ReplaceAll(shown, r.RemoteMount, strings.TrimSuffix(r.Remote, "/")), maxReason)
	}
	if shown != text.String() {
		return message.Plain(shown)
	}
	return text
}

func setReason(v *apipb.RehearsedVm, reason message.Text) {
	v.Reason, v.CodedReason = reason.String(), messagepb.Of(reason)
}

// interrupt records that a VM is off. One that has a result keeps it.
func interrupt(v *apipb.RehearsedVm, why message.Text) {
	v.Running, v.KeptUntilMs = false, 0
	switch v.State {
	case report.Waiting:
		v.State = report.Skipped
		setReason(v, why)
	case report.Watching:
		v.State = report.Interrupted
		setReason(v, why)
	}
}

// closeReport gives a report its last state.
func closeReport(result *apipb.Rehearsal, state string, why message.Text) {
	result.State = state
	result.Reason, result.CodedReason = why.String(), messagepb.Of(why)
	for _, v := range result.Vms {
		interrupt(v, message.Text{})
	}
	countResults(result)
}

// closeAbandoned closes a stored report if the clusterd that wrote it could not.
func closeAbandoned(result *apipb.Rehearsal) {
	if result.State == report.Running {
		closeReport(result, report.Failed, catalog.RehearsalInterrupted.With(result.Node))
	}
}

func countResults(result *apipb.Rehearsal) {
	count := map[string]int32{}
	for _, v := range result.Vms {
		count[v.State]++
	}
	result.Total = int32(len(result.Vms))
	result.Finished = result.Total - count[report.Waiting] - count[report.Watching]
	result.Failed = count[report.Failed] + count[report.Stopped]
}
