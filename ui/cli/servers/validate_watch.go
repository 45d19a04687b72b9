package servers

import (
	"cmp"
	"context"
	"fmt"
	"strings"
	"time"

	"connectrpc.com/connect"

	"quorate/cluster/api/apipb"
	"quorate/cluster/client"
	"quorate/ui/cli/kit"
)

const (
	// watchEvery is the default interval between validations with --watch, and watchLeast the minimum: each
	// validation makes every node read from all LUNs.
	watchEvery = time.Hour
	watchLeast = time.Minute
	// maxEvent is the longest text of an event that is added, in bytes.
	maxEvent = 1000
)

// validateRepeatedly validates the cluster periodically and adds an event for each changed result. If the
// report file holds an earlier report, the first validation is compared with it.
func (c *cmdValidate) validateRepeatedly(ctx context.Context, cl *client.Client) error {
	c.every = cmp.Or(c.every, watchEvery)
	last := &apipb.Report{}
	if before := readPreviousReport(c.report); before != nil {
		last = before
	}
	for first := true; ; first = false {
		report, err := c.runValidation(ctx, cl)
		if err == nil {
			err = c.reportChanges(ctx, cl, last, report)
		}
		switch {
		case ctx.Err() != nil:
			return nil // an interrupt is the normal way to end --watch
		case err != nil && first:
			return err
		case err != nil: // unreported changes are reported after the next validation
			c.app.PrintError(fmt.Sprintf("%v; the next validation is in %v", err, c.every))
		default:
			last = report
		}
		select {
		case <-ctx.Done():
			return nil
		case <-time.After(c.every):
		}
	}
}

// reportChanges prints the changed results, adds them to the event log, and writes the report.
func (c *cmdValidate) reportChanges(ctx context.Context, cl *client.Client, last, report *apipb.Report) error {
	changes := compare(last, report, c.app.Zone).Changes
	for _, d := range changes {
		level, text := eventOf(d)
		if _, err := cl.Cluster.EventAdd(ctx, connect.NewRequest(&apipb.EventAddRequest{Text: text, Level: level})); err != nil {
			return fmt.Errorf("add an event: %w", err)
		}
		if !c.app.WantsJSON() {
			c.app.Printf("%s  %-7s  %s\n", reportTime(report.EndedMs, c.app.Zone), level, kit.Sanitize(text))
		}
	}
	if c.app.WantsJSON() {
		if err := c.app.PrintJSONLine(kit.MessageJSON(report)); err != nil {
			return err
		}
	} else {
		c.app.Printf("%s  %s\n", reportTime(report.EndedMs, c.app.Zone), kit.Sanitize(summary(report)))
	}
	if c.report == "" {
		return nil
	}
	_, err := writeReport(c.report, report, c.app.Zone)
	return err
}

// eventOf returns the level and the text of the event for a changed result.
func eventOf(d difference) (level, text string) {
	where := d.Name
	if d.Subject != "" {
		where += ", " + d.Subject
	}
	switch d.Now {
	case "failed":
		level = "error"
	case "warning":
		level = "warning"
	default:
		level = "info"
	}
	text = fmt.Sprintf("validation: %s: %s: %s", where, d.Now, d.Text)
	if d.Now == "" {
		text = fmt.Sprintf("validation: %s: not tested any more; before: %s", where, d.Text)
	}
	if len(text) > maxEvent {
		text = strings.ToValidUTF8(text[:maxEvent-len("…")], "") + "…"
	}
	return level, text
}
