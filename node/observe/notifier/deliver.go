package notifier

import (
	"bytes"
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"time"

	"github.com/wneessen/go-mail"

	pb "quorate/cluster/clusterpb"
	"quorate/cluster/rules/notify"
	"quorate/internal/message/messagepb"
	"quorate/internal/proxy"
	"quorate/internal/secret"
)

// maxError limits the length of a reported error in characters, because it includes text from the remote
// server.
const maxError = 300

// Deliver sends a message to a target. A nil error means that the receiver accepted it.
func Deliver(ctx context.Context, t *pb.NotifyTarget, m *notify.Message) error {
	ctx, cancel := context.WithTimeout(ctx, deliverTimeout)
	defer cancel()
	send := post
	if t.Mail != nil {
		send = email
	}
	err := send(ctx, t, m)
	if err == nil {
		return nil
	}
	text := []rune(notify.Line(secret.Remover(secret.Values(t)).Replace(err.Error())))
	return errors.New(string(text[:min(len(text), maxError)]))
}

// email sends a message by SMTP. A password is sent only over TLS with a valid certificate for the server's
// name. Without a password, TLS is used if the server offers it, with any certificate, as between mail
// servers (RFC 7435).
func email(ctx context.Context, t *pb.NotifyTarget, m *notify.Message) error {
	to := t.Mail
	msg := mail.NewMsg()
	if err := errors.Join(msg.From(to.From), msg.To(to.To...)); err != nil {
		return err
	}
	msg.Subject(m.Subject)
	msg.SetMessageIDWithValue(m.ID)
	msg.SetDateWithValue(time.UnixMilli(m.Event.AtMs))
	msg.SetGenHeader("Auto-Submitted", "auto-generated") // RFC 3834: suppresses out-of-office replies
	if m.Incident != "" && m.Incident != m.ID {          // RFC 5322, section 3.6.4: mail programs show the messages as one thread
		msg.SetGenHeader(mail.HeaderInReplyTo, "<"+m.Incident+">")
		msg.SetGenHeader(mail.HeaderReferences, "<"+m.Incident+">")
	}
	msg.SetBodyString(mail.TypeTextPlain, m.Body)
	options := []mail.Option{mail.WithPort(int(to.Port)), mail.WithTimeout(deliverTimeout)}
	if to.Tls {
		options = append(options, mail.WithSSL())
	}
	if to.User != "" {
		options = append(options, mail.WithTLSPolicy(mail.TLSMandatory), mail.WithSMTPAuth(mail.SMTPAuthAutoDiscover),
			mail.WithUsername(to.User), mail.WithPassword(t.Secret))
	} else {
		options = append(options, mail.WithTLSPolicy(mail.TLSOpportunistic),
			mail.WithTLSConfig(&tls.Config{ServerName: to.Host, MinVersion: tls.VersionTLS12, InsecureSkipVerify: true}))
	}
	c, err := mail.NewClient(to.Host, options...)
	if err != nil {
		return err
	}
	return c.DialAndSendWithContext(ctx, msg)
}

// payload is what a webhook gets. Its event is as `clusterctl events -o json` has it.
type payload struct {
	ID        string `json:"id"`
	Text      string `json:"text"`
	Cluster   string `json:"cluster"`
	ClusterID string `json:"cluster_id"`
	Target    string `json:"target"`
	Repeats   uint32 `json:"repeats"`
	Event     event  `json:"event"`
	// Incident is missing from a message about a single event.
	Incident *incident `json:"incident,omitempty"`
}

type incident struct {
	ID     string  `json:"id"`
	Phase  string  `json:"phase"`
	Events []event `json:"events"`
}

func payloadOf(t *pb.NotifyTarget, m *notify.Message) payload {
	out := payload{
		ID: m.ID, Text: m.Subject, Cluster: m.Cluster.Name, ClusterID: m.Cluster.Id, Target: t.Name, Repeats: m.Repeats, Event: eventOf(m.Event),
	}
	if m.Incident != "" {
		out.Incident = &incident{ID: m.Incident, Phase: m.Phase, Events: []event{}}
		for _, e := range m.Stored.GetEvents() {
			out.Incident.Events = append(out.Incident.Events, eventOf(e))
		}
	}
	return out
}

func eventOf(e *pb.Event) event {
	return event{e.Id, time.UnixMilli(e.AtMs).UTC().Format(time.RFC3339Nano), e.AtMs, e.Level, e.Kind, e.Subject, e.Text, e.CodedText}
}

type event struct {
	ID      uint64 `json:"id"`
	At      string `json:"at"`
	AtMs    int64  `json:"at_ms"`
	Level   string `json:"level"`
	Kind    string `json:"kind"`
	Subject string `json:"subject"`
	Text    string `json:"text"`
	// CodedText is missing from an event of an older database format, and from a user's note.
	CodedText *messagepb.Message `json:"coded_text,omitempty"`
}

// client does not follow redirects, which would change the POST into a GET and leak the token.
var client = &http.Client{
	Transport:     &http.Transport{Proxy: proxy.For, DisableKeepAlives: true},
	CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
}

func post(ctx context.Context, t *pb.NotifyTarget, m *notify.Message) error {
	body, err := json.Marshal(payloadOf(t, m))
	if err != nil {
		return err
	}
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, t.Webhook, bytes.NewReader(body))
	if err != nil {
		return errors.New("the webhook URL is invalid")
	}
	req.Header.Set("Content-Type", "application/json")
	req.Header.Set("User-Agent", "quorate")
	if t.Secret != "" {
		req.Header.Set("Authorization", "Bearer "+t.Secret)
	}
	res, err := client.Do(req)
	if failed, ok := errors.AsType[*url.Error](err); ok { // unwrap it, because it contains the URL, which may be secret
		err = failed.Err
	}
	if err != nil {
		return err
	}
	_ = res.Body.Close()
	if res.StatusCode < 200 || res.StatusCode > 299 {
		return fmt.Errorf("%s answers %s", req.URL.Host, res.Status)
	}
	return nil
}
