package record

import (
	"context"
	"time"

	"google.golang.org/protobuf/proto"

	"quorate/cluster"
	"quorate/cluster/api/apipb"
	pb "quorate/cluster/clusterpb"
	"quorate/cluster/report"
	"quorate/node/observe/record/syslog"
)

// ServerOf returns the settings of the database as package syslog takes them.
func ServerOf(s *pb.Syslog) syslog.Server {
	return syslog.Server{
		Address: s.GetServer(), CA: s.GetCa(), Fingerprint: s.GetFingerprint(), Certificate: s.GetCertificate(), Key: s.GetKey(),
	}
}

// SendTest sends a test message from a node.
func SendTest(ctx context.Context, to *pb.Syslog, node string) error {
	return ServerOf(to).Send(ctx, []syslog.Message{{
		Severity: syslog.Info, At: time.Now(), Host: node, App: appName, ID: "test", Text: `{"type":"test","text":"a test message of Quorate"}`,
	}})
}

const appName = "quorate"

// maxSyslogText leaves room for the header within the 8096 bytes that rsyslog takes by default (maxMessageSize).
const maxSyslogText = 7600

func sendEntries(ctx context.Context, to *pb.Syslog, clusterName string, entries []*apipb.RecordEntry) error {
	messages := make([]syslog.Message, len(entries))
	for i, e := range entries {
		messages[i] = syslog.Message{
			Severity: severityOf(e), At: time.UnixMilli(e.AtMs), Host: e.Node, App: appName, ID: e.Type, Text: syslogText(e),
		}
		if e.Node == "" {
			messages[i].Host = clusterName
		}
	}
	return ServerOf(to).Send(ctx, messages)
}

func severityOf(e *apipb.RecordEntry) syslog.Severity {
	switch e.Outcome {
	case cluster.Error:
		return syslog.Error
	case cluster.Warning, Refused, Failed:
		return syslog.Warning
	}
	return syslog.Info
}

// syslogText returns an entry as JSON. It shortens a long one, which would no longer be JSON if the server cut it.
func syslogText(e *apipb.RecordEntry) string {
	e = proto.CloneOf(e)
	for {
		text := report.EntryJSON(e, time.UTC)
		switch {
		case len(text) <= maxSyslogText:
			return string(text)
		case len(e.Objects) > 1:
			e.Objects = e.Objects[:len(e.Objects)/2]
		case len(e.Text) > 256:
			e.Text = shorten(e.Text, len(e.Text)/2)
		case e.Arguments != "":
			e.Arguments = ""
		default:
			return string(text)
		}
	}
}
