package web

import (
	"testing"

	"quorate/cluster/api/apipb"
	"quorate/ui/console/kit"
)

func withLateReplica(s *apipb.StatusResponse) {
	s.Replicas = []*apipb.ReplicaInfo{{Machine: "vWS08-DC01", Peer: "standby", Role: "primary", State: "late", Point: "p1", LagMs: 900_000}}
}

func TestListFiltersByState(t *testing.T) {
	f := annotatedFake(&fake{plain: true})
	c, s := serve(t, f)
	b := browser(t, c, s, "rita")
	const healthy, off = `<tr data-name="vWS08-DC01"`, `<tr data-name="vWS08-WEB01"`
	has(t, b, s.URL+"/machines?state=running", healthy, "!"+off, "Off 1<", "!sort=replica")
	has(t, b, s.URL+"/machines?state=off", "!"+healthy, off)
	has(t, b, s.URL+"/machines?state=unknown", healthy, off)
	has(t, b, s.URL+"/machines?state=attention", "!"+healthy)
	has(t, b, s.URL+"/machines?find=DC01", "All 1<", "Off 0<")
	has(t, b, s.URL+"/machines?tag=gone", `value="gone" selected`, "All 0<")
	f.change(withLateReplica)
	has(t, b, s.URL+"/machines?state=attention", healthy, "sort=replica", "late</td>")
}

func TestListFollowsItsFilters(t *testing.T) {
	f := &fake{plain: true}
	f.change(func(s *apipb.StatusResponse) { kit.GroupNamed(s, "vWS08-SQL01").Tags = []string{"shop"} })
	c, s := serve(t, f)
	b := signedIn(t, c, s)
	b.Open(s.URL + "/machines")
	const rows = `[...document.querySelector("tbody").rows].map(row => row.dataset.name).join()`
	b.Click("label:has([value=off])", 0.5, 0.5)
	b.Until("see the VM that is off", rows+` === "vWS08-WEB01"`)
	b.Click("label:has([value=running])", 0.5, 0.5)
	b.Run(`Object.assign(document.querySelector("[name=tag]"), {value: "shop"}).dispatchEvent(new Event("input", {bubbles: true})); ""`)
	b.Until("see the running VM with the tag", rows+` === "vWS08-SQL01"`)
}

func TestLagOfAReplicaIsWrittenInWords(t *testing.T) {
	f := &fake{plain: true}
	f.change(withLateReplica)
	c, s := serve(t, f)
	b := browser(t, c, s, "rita")
	has(t, b, s.URL+"/machine?name=vWS08-DC01", "The lag is 15 min.", "!15m0s")
	has(t, b, s.URL+"/", "15 min", "!15m0s")
}
