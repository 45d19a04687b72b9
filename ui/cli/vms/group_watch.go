package vms

import (
	"fmt"
	"strings"
	"time"

	"github.com/jedib0t/go-pretty/v6/table"
	"github.com/spf13/cobra"

	"quorate/cluster/api/apipb"
	"quorate/ui/cli/kit"
)

// watchFlags configure which parts of a VM are monitored, and the action on failure.
type watchFlags struct {
	what, service, action string
	after, period         time.Duration
	limit                 uint32
}

// watchHelp is the section on monitoring in the help of `group set`.
const watchHelp = `--watch: what the cluster monitors in a running VM: agent (the QEMU guest agent responds), disk
(the VM's disk responds), qemu (QEMU itself responds; always included if anything is monitored),
or none. --watch-service: a systemd unit that must be active in the guest, or a command, starting
with its path, that must exit with status 0; this needs the guest agent. If a check has failed for
--watch-after, an event is logged. --watch-action can also reset the VM or move it to another
node: by live migration, or by a restart there if the migration fails or does not help. This
happens at most --watch-limit times within --watch-period. A hung QEMU process is killed and the
VM restarts. Checks that have not succeeded since the guest booted are ignored.`

// watchNames lists the names of the monitoring flags.
var watchNames = []string{"watch", "watch-service", "watch-after", "watch-action", "watch-limit", "watch-period"}

func (w *watchFlags) add(cmd *cobra.Command) {
	f := cmd.Flags()
	f.StringVar(&w.what, "watch", "", "`what` to monitor: agent, disk, qemu, several with commas, or none")
	f.StringVar(&w.service, "watch-service", "", "systemd `unit` or command in the guest to monitor, or none")
	f.DurationVar(&w.after, "watch-after", 0, "`time` that a check must have failed before the action (default 1m)")
	f.StringVar(&w.action, "watch-action", "", "action after a failure: `event`, reset or move")
	f.Uint32Var(&w.limit, "watch-limit", 0, "`number` of actions allowed within --watch-period (default 3)")
	f.DurationVar(&w.period, "watch-period", 0, "`time` in which actions are counted (default 1h)")
	for name, words := range map[string][]string{
		"watch": {"agent", "disk", "agent,disk", "qemu", "none"}, "watch-action": {"event", "reset", "move"}, "watch-service": {"none"},
	} {
		kit.CompleteFlag(cmd, name, cobra.FixedCompletions(words, cobra.ShellCompDirectiveNoFileComp))
	}
	for _, name := range []string{"watch-after", "watch-limit", "watch-period"} {
		kit.CompleteFlag(cmd, name, cobra.NoFileCompletions)
	}
}

// request adds the flags that were given to r.
func (w *watchFlags) request(cmd *cobra.Command, r *apipb.GroupSetRequest) {
	set := cmd.Flags().Changed
	if set("watch") {
		r.Watch = &apipb.GroupNames{Names: splitNames(w.what, "none")}
	}
	if set("watch-service") {
		if w.service == "none" {
			w.service = ""
		}
		r.WatchService = new(w.service)
	}
	if set("watch-after") {
		r.WatchAfterMs = new(w.after.Milliseconds())
	}
	if set("watch-action") {
		r.WatchAction = new(w.action)
	}
	if set("watch-limit") {
		r.WatchLimit = new(w.limit)
	}
	if set("watch-period") {
		r.WatchPeriodMs = new(w.period.Milliseconds())
	}
}

// watchRows returns the table rows that describe a VM's monitoring.
func watchRows(w *apipb.WatchInfo) []table.Row {
	if w == nil {
		return nil
	}
	var what []string
	for _, i := range w.Items {
		what = append(what, i.What+": "+i.State)
	}
	does := "event, after " + kit.FormatDuration(time.Duration(w.AfterMs)*time.Millisecond)
	if w.Action != "event" {
		does = fmt.Sprintf("%s, after %s; %d of %d in %s",
			w.Action, kit.FormatDuration(time.Duration(w.AfterMs)*time.Millisecond), w.Used, w.Limit,
			kit.FormatDuration(time.Duration(w.PeriodMs)*time.Millisecond))
	}
	return []table.Row{kit.Row("Watched", strings.Join(what, ", ")), kit.Row("On failure", does), kit.Row("Failing", w.Detail)}
}
