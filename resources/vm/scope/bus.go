package scope

import (
	"bufio"
	"bytes"
	"context"
	"encoding/binary"
	"fmt"
	"net"
	"os"
	"strconv"
	"strings"

	"github.com/godbus/dbus/v5"
)

const managerInterface = "org.freedesktop.systemd1.Manager"

// startTransientUnit creates and starts a unit, and waits for the result of its job. ctx must have a deadline.
func startTransientUnit(ctx context.Context, socket, unit string, properties []property) error {
	conn, err := (&net.Dialer{}).DialContext(ctx, "unix", socket)
	if err != nil {
		return err
	}
	defer conn.Close()
	deadline, _ := ctx.Deadline()
	if err := conn.SetDeadline(deadline); err != nil {
		return err
	}
	in := bufio.NewReader(conn)
	if err := authenticate(conn, in); err != nil {
		return err
	}
	type auxiliaryUnit struct {
		Name       string
		Properties []property
	}
	call, err := encodeCall("StartTransientUnit", unit, "fail", properties, []auxiliaryUnit{})
	if err != nil {
		return err
	}
	if _, err := conn.Write(call); err != nil {
		return err
	}
	return awaitJob(in, unit)
}

// authenticate follows "Authentication Protocol" of the D-Bus specification. It sends BEGIN before it has read OK, so that the
// authentication is complete on systemd's side when the first call arrives.
func authenticate(conn net.Conn, in *bufio.Reader) error {
	if _, err := fmt.Fprintf(conn, "\x00AUTH EXTERNAL %x\r\nBEGIN\r\n", strconv.Itoa(os.Geteuid())); err != nil {
		return err
	}
	line, err := in.ReadString('\n')
	if err != nil {
		return fmt.Errorf("systemd does not respond: %w", err)
	}
	if !strings.HasPrefix(line, "OK ") {
		return fmt.Errorf("systemd refused the connection: %q", line)
	}
	return nil
}

// encodeCall returns the first message of a connection, which calls a method of the manager.
func encodeCall(method string, args ...any) ([]byte, error) {
	call := dbus.Message{Type: dbus.TypeMethodCall, Body: args, Headers: map[dbus.HeaderField]dbus.Variant{
		dbus.FieldPath:      dbus.MakeVariant(dbus.ObjectPath("/org/freedesktop/systemd1")),
		dbus.FieldInterface: dbus.MakeVariant(managerInterface),
		dbus.FieldMember:    dbus.MakeVariant(method),
		dbus.FieldSignature: dbus.MakeVariant(dbus.SignatureOf(args...)),
	}}
	var out bytes.Buffer
	if err := call.EncodeTo(&out, binary.LittleEndian); err != nil {
		return nil, err
	}
	// The serial is at this offset and must not be 0 ("Message Format" of the specification). dbus.Message has no setter for it.
	const serialOffset = 8
	binary.LittleEndian.PutUint32(out.Bytes()[serialOffset:], 1)
	return out.Bytes(), nil
}

// awaitJob reads messages until the call has failed or the unit's job has ended. systemd sends its signals to every client of its
// private socket, without a subscription.
func awaitJob(in *bufio.Reader, unit string) error {
	for {
		m, err := dbus.DecodeMessage(in)
		if err != nil {
			return fmt.Errorf("systemd does not respond: %w", err)
		}
		if m.Type == dbus.TypeError {
			return fmt.Errorf("systemd refused: %v", m.Body)
		}
		// The arguments of JobRemoved are the job's number and path, the unit and the result.
		if m.Headers[dbus.FieldMember].Value() != "JobRemoved" || len(m.Body) != 4 || m.Body[2] != unit {
			continue
		}
		if result := m.Body[3]; result != "done" {
			return fmt.Errorf("systemd's job ended with the result %q: see `journalctl --unit %s`", result, unit)
		}
		return nil
	}
}
