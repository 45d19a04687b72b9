// Package syslog sends messages in the format of RFC 5424 to a server over TLS, as RFC 5425 specifies.
//
// Caveats: the protocol has no acknowledgements. Send succeeds when the server has read all messages and closed the connection in
// order. A server that crashes before it has stored what it has read still loses that.
package syslog

import (
	"fmt"
	"strings"
	"time"
)

// Severity is that of RFC 5424, section 6.2.1.
type Severity int

// The severities that are used.
const (
	Error   Severity = 3
	Warning Severity = 4
	Info    Severity = 6
)

// facility is "log audit" (RFC 5424, section 6.2.1).
const facility = 13

// Message is a message without structured data.
type Message struct {
	Severity      Severity
	At            time.Time
	Host, App, ID string
	Text          string
}

// appendFrame appends a message with its length before it (RFC 5425, section 4.3). The text has no byte order mark, which
// RFC 5424 allows (MSG-ANY in section 6), because servers pass that on to programs that parse the text.
func (m Message) appendFrame(frames []byte) []byte {
	timestamp := "-"
	if at := m.At.UTC(); at.Year() >= 1970 && at.Year() < 2100 { // rsyslog does not parse the header of other years
		timestamp = at.Format("2006-01-02T15:04:05.000Z")
	}
	line := fmt.Sprintf("<%d>1 %s %s %s - %s - %s", facility*8+int(m.Severity), timestamp, headerField(m.Host, 255), headerField(m.App, 48),
		headerField(m.ID, 32), m.Text)
	return fmt.Appendf(frames, "%d %s", len(line), line)
}

// headerField returns a text as printable ASCII without spaces (PRINTUSASCII in RFC 5424, section 6).
func headerField(text string, most int) string {
	if text == "" {
		return "-"
	}
	text = strings.Map(func(r rune) rune {
		if r <= ' ' || r > '~' {
			return '_'
		}
		return r
	}, text)
	return text[:min(len(text), most)]
}
