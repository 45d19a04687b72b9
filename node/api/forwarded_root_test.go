package api

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"testing"

	"quorate/cluster/access"
	"quorate/cluster/api/apipb/apipbconnect"
	pb "quorate/cluster/clusterpb"
)

func TestForwardedRequestIsRootsOnlyIfRootMadeIt(t *testing.T) {
	rig := newMediaRig(t)
	rig.state(func(s *pb.State) { s.Nodes = map[uint64]*pb.Node{2: {Id: 2, Name: "s2"}} })
	guard := func(caller access.Caller, handler http.HandlerFunc) http.Handler {
		return access.Guard(handler, func(*http.Request) (access.Caller, error) { return caller, nil })
	}
	s1 := httptest.NewServer(guard(access.Caller{Role: access.Node, Node: 2}, func(w http.ResponseWriter, r *http.Request) {
		fmt.Fprint(w, rig.h.member.AskedByRoot(r.Context()))
	}))
	defer s1.Close()
	url := s1.URL + apipbconnect.ClusterServiceVmChangeProcedure
	s2 := http.Client{Transport: access.PassOn{Transport: &http.Transport{DisableKeepAlives: true}, Node: "s2"}}
	forward := func(w http.ResponseWriter, r *http.Request) {
		r.RequestURI = ""
		res, err := s2.Do(r)
		if err != nil {
			t.Fatal(err)
		}
		defer res.Body.Close()
		_, _ = io.Copy(w, res.Body)
	}
	rootInConsole, err := rig.h.SessionCaller("root@s2", nil)
	if err != nil {
		t.Fatal(err)
	}
	owner := access.Caller{Role: access.Administrator, User: "anna", Owner: true}
	for caller, want := range map[access.Caller]bool{{Role: access.Root}: true, rootInConsole: false, owner: false, owner.AsRoot(): true} {
		got := httptest.NewRecorder()
		guard(caller, forward).ServeHTTP(got, httptest.NewRequest(http.MethodPost, url, nil))
		if got.Body.String() != fmt.Sprint(want) {
			t.Errorf("askedByRoot for a forwarded request of %v = %s, want %v", caller, got.Body, want)
		}
	}
}
