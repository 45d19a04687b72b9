// Package nut reads the status of a UPS from a server of Network UPS Tools (RFC 9271).
//
// node/servers/upkeep polls with it. It only reads, for which upsd asks no credentials, and does not use TLS.
package nut

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"strconv"
	"strings"
	"time"
)

// maxRuntime is the longest plausible runtime of a battery.
const maxRuntime = 30 * 24 * time.Hour

// Reading is what a UPS reports.
type Reading struct {
	// Status has the symbols of RFC 9271, section 5.1, such as OL and LB.
	Status []string
	Model  string
	// ChargePercent and RuntimeMS are nil if the UPS does not report them.
	ChargePercent *int32
	RuntimeMS     *int64
}

// Read polls a UPS once, and returns at the latest when ctx ends. The same fault always gives the same text.
func Read(ctx context.Context, a Address) (Reading, error) {
	conn, err := (&net.Dialer{}).DialContext(ctx, "tcp", a.server)
	if err != nil {
		return Reading{}, a.explain(ctx, err)
	}
	defer conn.Close()
	stop := context.AfterFunc(ctx, func() { _ = conn.Close() })
	defer stop()
	rows, err := list(conn, "VAR "+a.name) // RFC 9271, section 4.2.7.7
	if errors.Is(err, refusal("UNKNOWN-UPS")) {
		return Reading{}, a.unknownUPS(conn)
	}
	if err != nil {
		return Reading{}, a.explain(ctx, err)
	}
	return readingOf(rows), nil
}

func (a Address) unknownUPS(conn io.ReadWriter) error {
	rows, _ := list(conn, "UPS") // the names only improve the message
	var names []string
	for _, row := range rows {
		if len(row) > 1 && validName.MatchString(row[1]) {
			names = append(names, row[1])
		}
	}
	if len(names) == 0 {
		return fmt.Errorf("%s has no UPS %q: check its name there", a.server, a.name)
	}
	return fmt.Errorf("%s has no UPS %q: use %.200s", a.server, a.name, strings.Join(names, " or "))
}

// explain adds the remedy to an error, and removes the local port, which differs at each poll.
func (a Address) explain(ctx context.Context, err error) error {
	if lookup, is := errors.AsType[*net.DNSError](err); is {
		return fmt.Errorf("the name %s cannot be resolved: check it, or give an IP address", lookup.Name)
	}
	if failed, is := errors.AsType[*net.OpError](err); is {
		err = failed.Err
	}
	timeout, isNetwork := errors.AsType[net.Error](err)
	switch {
	case ctx.Err() != nil || isNetwork && timeout.Timeout():
		return fmt.Errorf("%s does not respond: check the NUT server and the firewall", a.server)
	case errors.Is(err, refusal("DATA-STALE")) || errors.Is(err, refusal("DRIVER-NOT-CONNECTED")):
		return fmt.Errorf("%s has no contact with the UPS %s (%w): check its cable and its driver", a.server, a.name, err)
	}
	return fmt.Errorf("%s: %w: check that a NUT server runs there, and admits this node", a.server, err)
}

// readingOf interprets rows of the form VAR UPS NAME VALUE.
func readingOf(rows [][]string) Reading {
	values := map[string]string{}
	for _, row := range rows {
		if len(row) == 4 && row[0] == "VAR" {
			values[row[2]] = strings.TrimSpace(strings.ToValidUTF8(row[3], "?"))
		}
	}
	r := Reading{
		Status: strings.Fields(values["ups.status"]),
		Model:  strings.TrimSpace(fmt.Sprintf("%.60s %.60s", values["ups.mfr"], values["ups.model"])),
	}
	if percent, err := strconv.ParseFloat(values["battery.charge"], 64); err == nil && percent >= 0 && percent <= 100 {
		r.ChargePercent = new(int32(percent))
	}
	if seconds, err := strconv.ParseFloat(values["battery.runtime"], 64); err == nil && seconds >= 0 && seconds <= maxRuntime.Seconds() {
		r.RuntimeMS = new(int64(seconds) * time.Second.Milliseconds())
	}
	return r
}
