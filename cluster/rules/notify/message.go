package notify

import (
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"strings"
	"time"
	"unicode"

	pb "quorate/cluster/clusterpb"
)

// Message is a notification for one target.
type Message struct {
	// ID follows from the cluster, the event and the target, so that a repeat can be recognised. It is a
	// Message-ID without its brackets (RFC 5322, section 3.6.4).
	ID string
	// Subject is a single line.
	Subject string
	Body    string
	// Event is the reported event or, in a summary, the latest repeat. In a test message it has no ID.
	Event *pb.Event
	// Repeats is the number of events in a summary, or 0 for a single event.
	Repeats uint32
	Cluster *pb.Cluster
	// Incident is the ID of the first message about the same incident, or empty. Phase is begun, worse, continues or over.
	Incident, Phase string
	// Stored is the database's form of a message about an incident, with the events since the last one. Otherwise it is nil.
	Stored *pb.IncidentMessage
}

const timeFormat = "2006-01-02 15:04:05 MST"

// maxSubject is the longest subject, in characters.
const maxSubject = 150

func newMessage(s *pb.State, t *pb.NotifyTarget, e *pb.Event, repeats uint32, missed uint64) *Message {
	m := &Message{
		ID: idOf(s, t, e, repeats), Event: e, Repeats: repeats, Cluster: &pb.Cluster{Id: s.GetCluster().GetId(), Name: s.GetCluster().GetName()},
	}
	text := Line(e.Text)
	if repeats > 0 {
		text = fmt.Sprintf("%d more times: %s", repeats, text)
	}
	m.Subject = subjectOf(s, e.Level+": "+text)
	var b strings.Builder
	fmt.Fprintf(&b, "%s\n\n", text)
	for line := range strings.Lines(e.Details) {
		fmt.Fprintf(&b, "%s\n", Line(strings.TrimSuffix(line, "\n")))
	}
	if e.Details != "" {
		b.WriteString("\n")
	}
	for _, row := range [][2]string{
		{"Cluster", m.Cluster.Name},
		{"Time", time.UnixMilli(e.AtMs).UTC().Format(timeFormat)},
		{"Severity", e.Level},
		{"Kind", e.Kind},
		{"About", Line(e.Subject)},
	} {
		fmt.Fprintf(&b, "%-10s%s\n", row[0]+":", row[1])
	}
	if repeats > 0 {
		fmt.Fprintf(&b, "\nThis happened %d more times since the last message about it. The text and the time are of the latest.\n", repeats)
	}
	if missed > 0 {
		fmt.Fprintf(&b, "\nUp to %d earlier events were not sent: the database no longer has them. They are in the journal of each node.\n",
			missed)
	}
	if e.Id != 0 {
		fmt.Fprintf(&b, "\nSee `clusterctl events --after %d` on any node.\n", e.Id-1)
	}
	m.Body = b.String()
	return m
}

// idOf returns a message ID. It includes the event's time, because event IDs can be reused after quorum was
// forced.
func idOf(s *pb.State, t *pb.NotifyTarget, e *pb.Event, repeats uint32) string {
	sum := sha256.Sum256(fmt.Appendf(nil, "%s\x00%d\x00%s\x00%d\x00%d\x00%s\x00%d",
		s.GetCluster().GetId(), t.Id, t.Name, e.Id, e.AtMs, e.Subject, repeats))
	return fmt.Sprintf("event-%d.%s@quorate.invalid", e.Id, hex.EncodeToString(sum[:16]))
}

// Test is a message by which a target is tested from a node.
func Test(s *pb.State, t *pb.NotifyTarget, node string, now int64) *Message {
	return newMessage(s, t, &pb.Event{
		AtMs: now, Level: Levels[0], Kind: "notify-test", Subject: node, Text: fmt.Sprintf("this is a test from node %s: notifications reach %s",
			node, t.Name),
	}, 0, 0)
}

// Line is text without characters that end a line or control a terminal.
func Line(text string) string {
	return strings.Map(func(r rune) rune {
		if unicode.IsControl(r) {
			return ' '
		}
		return r
	}, text)
}

func subjectOf(s *pb.State, title string) string {
	return shortened(Line(fmt.Sprintf("[%s] %s", s.GetCluster().GetName(), title)), maxSubject)
}

func shortened(text string, characters int) string {
	if r := []rune(text); len(r) > characters {
		return string(r[:characters-1]) + "…"
	}
	return text
}
