package secret

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	pb "quorate/cluster/clusterpb"
)

func TestNamed(t *testing.T) {
	for want, names := range map[bool]string{
		true:  "passwd Password snmp_priv_passwd community hexadecimal_kg apikey key secret_key test_pass token",
		false: "ip passwd_script keyfile token_file smb_passdb_backend login key_value",
	} {
		for name := range strings.FieldsSeq(names) {
			if Named(name) != want {
				t.Errorf("Named(%q) = %v, want %v", name, !want, want)
			}
		}
	}
}

func TestValuesAndOmit(t *testing.T) {
	settings := map[string]string{"host": "shop", "key": "zone"}
	s := &pb.State{
		Accounts: map[string]*pb.Account{"anna": {Name: "anna", SecondFactor: &pb.SecondFactor{RecoveryCodes: [][]byte{[]byte("code")}}}},
		Groups:   map[string]*pb.Group{"g": {Resources: []*pb.Resource{{Settings: settings}}}},
		Notify:   map[string]*pb.NotifyTarget{"chat": {Webhook: "url"}},
	}
	if got := slices.Sorted(slices.Values(Values(s))); !slices.Equal(got, []string{"code", "url", "zone"}) {
		t.Errorf("Values = %q, want code, url and zone", got)
	}
	Omit(s, "-")
	if got := Values(s); !slices.Equal(got, []string{"-"}) || settings["host"] != "shop" || s.Accounts["anna"].Name != "anna" {
		t.Errorf("after Omit the state is %v, want only its secrets removed", s)
	}
}

func TestLogFilter(t *testing.T) {
	core, logged := observer.New(zap.InfoLevel)
	var filter LogFilter
	log := filter.Wrap(zap.New(core))
	filter.Set([]string{"s3cret", "s3cret-and-more", "a"})
	log.With(zap.String("with", "s3cret")).Warn("a s3cret", zap.String("text", "s3cret-and-more"), zap.Error(errors.New("bad s3cret")))
	log.Debug("below the level")
	const want = "a (hidden) map[error:bad (hidden) text:(hidden) with:(hidden)]"
	if all := logged.All(); len(all) != 1 || all[0].Message+" "+fmt.Sprint(all[0].ContextMap()) != want {
		t.Errorf("the log has %v, want %q", all, want)
	}
}

func TestLogFilterReadsStringers(t *testing.T) {
	core, logged := observer.New(zap.InfoLevel)
	var filter LogFilter
	filter.Set([]string{"s3cret"})
	filter.Wrap(zap.New(core)).Warn("", zap.Stringer("reason", bytes.NewBufferString("bad s3cret")))
	if got := logged.All()[0].ContextMap()["reason"]; got != "bad (hidden)" {
		t.Errorf("the log has %q, want the secret hidden", got)
	}
}
