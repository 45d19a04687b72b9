package access

import (
	"net/http"
	"net/http/httptest"
	"testing"
)

// TestRequesterIsForwarded checks that nodes forward the requester's name in any script, and that the header is
// ignored from other callers.
func TestRequesterIsForwarded(t *testing.T) {
	for _, c := range []struct {
		first Caller // the caller of the first node
		next  Caller // how the second node identifies the first
		want  string
	}{
		{Caller{Role: Operator, User: "Анна B%2F"}, Caller{Role: Node, Node: 1}, "Анна B%2F"},
		{Caller{Role: Root}, Caller{Role: Node, Node: 1}, "root@s1"},
		{Caller{}, Caller{Role: Node, Node: 1}, ""},
		{Caller{Role: Node, Node: 3, For: "anna"}, Caller{Role: Node, Node: 1}, "anna"},
		{Caller{Role: Root}, Caller{Role: Reader, User: "rita"}, "rita"},
		{Caller{Role: Root}, Caller{Role: Root}, "root@s2"},
	} {
		got := "nobody was asked"
		services := http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) { got = CallerOf(r.Context()).AskedBy("s2") })
		s := httptest.NewServer(Guard(services, func(*http.Request) (Caller, error) { return c.next, nil }))
		hc := http.Client{Transport: PassOn{Transport: &http.Transport{}, Node: "s1"}}
		r, err := http.NewRequestWithContext(withCaller(t.Context(), c.first), http.MethodPost, s.URL+"/quorate.api.v1.ClusterService/VmShow",
			nil)
		if err != nil {
			t.Fatal(err)
		}
		res, err := hc.Do(r)
		if err != nil {
			t.Fatal(err)
		}
		res.Body.Close()
		hc.CloseIdleConnections()
		s.Close()
		if got != c.want {
			t.Errorf("%v, passed on by %v: %q, want %q", c.first, c.next, got, c.want)
		}
	}
}
