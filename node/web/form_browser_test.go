package web

import (
	"strconv"
	"testing"

	"quorate/cluster/api/apipb"
	chromium "quorate/test/browser"
	"quorate/ui/console/kit"
)

func TestSecondTabGetsAConflict(t *testing.T) {
	f := annotatedFake(&fake{plain: true})
	c, s := serve(t, f)
	b := signedIn(t, c, s)
	b.Open(s.URL + "/wizard?do=vm-notes&name=vWS08-SQL01")
	f.change(func(s *apipb.StatusResponse) { kit.GroupNamed(s, "vWS08-SQL01").Tags = []string{"audit"} }) // the first tab is applied
	b.Fill("Tags", "shop")
	b.Press("Apply")
	b.Sees("Tags: this was changed to “audit” while you were editing it.")
	if got := f.vms.recorded(); len(got) > 0 {
		t.Fatalf("requests during the conflict = %v, want none", got)
	}
	b.Press("Apply")
	b.Sees("vWS08-SQL01 was changed.")
	if r := f.vms.recorded()[0].(*apipb.VmChangeRequest); r.GetSet().Tags.All[0] != "shop" || r.Expected.Tags.All[0] != "audit" {
		t.Errorf("request = %v, want the typed tag instead of the expected one", r)
	}

	b.Open(s.URL + "/wizard?do=vm-disk-set&name=vWS08-SQL01&disk=disk0.raw")
	b.Fill("Include it in backups", "")
	b.Press("Show the command")
	b.Sees("--backup=false")
}

// pick sets one control of a field's picker, as typing does. A box is clicked.
func pick(b *chromium.Browser, field string, control int, value string) {
	b.Until("pick in "+field, `(() => {
  const e = document.querySelectorAll("[data-field=f-`+field+`]:not([hidden]) :is(input, select)")[`+strconv.Itoa(control)+`]
  if (e.type === "checkbox") return !e.click()
  e.value = "`+value+`"
  return e.dispatchEvent(new Event("input", { bubbles: true }))
})()`)
}

func TestPickersReplaceSyntax(t *testing.T) {
	c, s := serve(t, annotatedFake(equippedFake()))
	b := signedIn(t, c, s)
	b.Open(s.URL + "/wizard?do=schedule")
	pick(b, "every", 0, "6")
	pick(b, "every", 1, "h")
	pick(b, "keep", 0, "3")
	pick(b, "keep", 3, "")
	pick(b, "window", 1, "04:30")
	pick(b, "zone", 0, "Asia/Tokyo")
	b.Press("Show the command")
	b.Sees("--every 6h --keep 3,7d,12m --window 22:00-04:30 --time-zone Asia/Tokyo")
	b.Press("Back")
	b.Until("see the values again", `[...document.querySelectorAll(".picker:not([hidden]) :is(input, select):not([type=radio])")]
		.map(e => e.value).join() === "6,h,22:00,04:30,Asia/Tokyo,3,,7,,12,,7,d"`)

	b.Open(s.URL + "/wizard?do=vm-failover&name=vWS08-DC01")
	pick(b, "preferred", 1, "")
	pick(b, "preferred", 0, "")
	pick(b, "failback", 0, "-")
	b.Press("Show the command")
	b.Sees("--preferred WS08R2-S2,WS08R2-S1 --failback 22-6")

	b.Open(s.URL + "/wizard?do=balance&hours=22-6,12-13&step=change")
	b.Until("keep what no picker can show", `document.readyState === "complete" && document.querySelector("#f-hours").checkVisibility()`)
	b.Open(s.URL + "/wizard?do=vm-size&name=vWS08-DC01")
	b.Press("Advanced")
	pick(b, "cpu-model", 0, "-")
	b.Until("type another model", `document.activeElement.id === "f-cpu-model"`)
}
