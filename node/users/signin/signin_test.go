package signin

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"quorate/cluster/api/apipb"
	pb "quorate/cluster/clusterpb"
	"quorate/internal/message"
	"quorate/resources"
)

// FuzzSpellingsShareTheirLimit checks that another spelling of a local user's name gives no further guesses.
func FuzzSpellingsShareTheirLimit(f *testing.F) {
	for _, pair := range [][2]string{{"anna", ` .\ANNA`}, {"kiss", "\u212aiſs"}, {"οδός", "ΟΔΌΣ"}, {"é", "e\u0301"}, {"straße", "STRAẞE"}} {
		f.Add(pair[0], pair[1])
	}
	f.Fuzz(func(t *testing.T, one, other string) {
		a, b := parseLogin(one), parseLogin(other)
		if resources.SameLabel(a.user, b.user) && a.folded() != b.folded() {
			t.Errorf("%q and %q are the same user, but are counted as %q and %q", one, other, a.folded(), b.folded())
		}
	})
}

func TestADayOfFailuresMakesFewEvents(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := &summary{wake: make(chan struct{}, 1)}
		ctx, cancel := context.WithCancel(t.Context())
		var events []string
		go s.summarize(ctx, "s1", func(text message.Text) error { events = append(events, text.String()); return nil })
		for i := range 24 * 60 {
			s.add("", fmt.Sprintf("192.0.2.%d:1", i%200))
			<-time.After(time.Minute)
		}
		cancel()
		synctest.Wait()
		if len(events) > 15 || events[0] != "a sign-in failed on s1: as an unknown name; from 192.0.2.0" ||
			!strings.HasSuffix(events[len(events)-1], ", others") {
			t.Errorf("events = %q, want at most 15: the first failure alone, and later ones with shortened lists", events)
		}
	})
}

func TestSettingsAreRefused(t *testing.T) {
	servers := []string{"dc1"}
	for want, info := range map[string]*apipb.DirectoryInfo{
		"either --server":          {Servers: servers, Issuer: "https://a.test"},
		"--bind-user":              {Servers: servers},
		"not the name of an attri": {Servers: servers, BindUser: "a", UserAttribute: "uid=*)(cn"},
		"begins with https://":     {Issuer: "http://a.test", ClientId: "a"},
		"--client-id":              {Issuer: "https://a.test"},
		"at most":                  {Base: strings.Repeat("x", maxSettings)},
	} {
		err := ChangeSettings(&pb.UserDirectory{}, &apipb.DirectorySetRequest{Directory: info, Secret: "s"})
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("ChangeSettings(%.80v) = %v, want an error with %q", info, err, want)
		}
	}
	d := &pb.UserDirectory{Oidc: &pb.OidcSettings{Issuer: "https://a.test", ClientId: "a"}}
	if ChangeSettings(d, &apipb.DirectorySetRequest{Directory: &apipb.DirectoryInfo{Issuer: "https://b.test"}}) == nil {
		t.Error("the issuer of a directory was changed")
	}
}
