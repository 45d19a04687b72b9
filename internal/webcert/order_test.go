package webcert

import (
	"context"
	"errors"
	"net"
	"net/http"
	"net/http/httptest"
	"sync"
	"testing"

	"quorate/test/kit/pebble"
)

func TestObtainWithServer(t *testing.T) {
	t.Parallel()
	var published sync.Map
	challenges := httptest.NewServer(ChallengeHandler(func(token string) (string, bool) {
		value, _ := published.Load(token)
		response, known := value.(string)
		return response, known
	}))
	defer challenges.Close()
	directory, authority := pebble.Start(t, challenges.Listener.Addr().(*net.TCPAddr).Port)
	order := Order{
		Directory: directory, Authorities: bom + authority, AccountKey: must(NewAccountKey()), Contact: "admin@example.com",
		Names: []string{"Console.test", "node1.test", "127.0.0.1"},
		Publish: func(_ context.Context, responses map[string]string) error {
			for token, response := range responses {
				published.Store(token, response)
			}
			return nil
		},
	}
	// The ACME library polls once a second, so the failing orders run at the same time as the others.
	var failures sync.WaitGroup
	defer failures.Wait()
	publishNothing := func(err error) func(*Order) {
		return func(o *Order) { o.Publish = func(context.Context, map[string]string) error { return err } }
	}
	for want, change := range map[string]func(*Order){
		"404":            publishNothing(nil),
		"no quorum":      publishNothing(errors.New("no quorum")),
		"policy":         func(o *Order) { o.Names = []string{"blocked.test"} },
		"is not trusted": func(o *Order) { o.Authorities = root.pem() },
	} {
		failing := order
		failing.Names = []string{"other.test"}
		failing.AccountKey = must(NewAccountKey())
		change(&failing)
		failures.Go(func() {
			_, err := failing.Obtain(t.Context())
			wantError(t, err, want)
		})
	}
	first := must(order.Obtain(t.Context()))
	if got := must(first.TLS()); len(got.Certificate) < 2 || len(got.Leaf.DNSNames) != 2 || len(got.Leaf.IPAddresses) != 1 {
		t.Errorf("got %d certificates for %v and %v", len(got.Certificate), got.Leaf.DNSNames, got.Leaf.IPAddresses)
	}
	if renewed := must(order.Obtain(t.Context())); renewed.Key == first.Key {
		t.Error("the renewal reused the key")
	}
}

func TestObtainExplainsRefusals(t *testing.T) {
	limited := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Retry-After", "3600")
		http.Error(w, `{"type": "urn:ietf:params:acme:error:rateLimited", "detail": "too many orders"}`, http.StatusTooManyRequests)
	}))
	defer limited.Close()
	for want, change := range map[string]func(*Order){
		"too many orders":  func(*Order) {},
		"not an https URL": func(o *Order) { o.Directory = "http://" + limited.Listener.Addr().String() },
		"wildcard":         func(o *Order) { o.Names = []string{"*.example.test"} },
		"e-mail address":   func(o *Order) { o.Contact = "admin" },
		"account key":      func(o *Order) { o.AccountKey = "" },
	} {
		order := Order{Directory: limited.URL, AccountKey: must(NewAccountKey()), Names: []string{"console.test"}}
		order.Authorities = encodePEM("CERTIFICATE", limited.Certificate().Raw)
		change(&order)
		_, err := order.Obtain(t.Context())
		wantError(t, err, want)
	}
}

func TestChallengeHandlerServesOnlyKnownTokens(t *testing.T) {
	handler := ChallengeHandler(func(token string) (string, bool) { return "response", token == "known" })
	const prefix = "/.well-known/acme-challenge/"
	for path, want := range map[string]int{prefix + "known": 200, prefix + "other": 404, prefix + "known/": 404, "/known": 404} {
		recorder := httptest.NewRecorder()
		handler.ServeHTTP(recorder, httptest.NewRequest(http.MethodGet, path, nil))
		if recorder.Code != want {
			t.Errorf("%s: got status %d, want %d", path, recorder.Code, want)
		}
	}
}
