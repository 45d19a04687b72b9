package web

import (
	"context"
	"strings"
	"testing"
	"time"

	"connectrpc.com/connect"

	"quorate/cluster/api/apipb"
	"quorate/test/kit/wait"
)

func (f *fake) VolumeContents(
	context.Context, *connect.Request[apipb.VolumeContentsRequest],
) (*connect.Response[apipb.VolumeContentsResponse], error) {
	res := &apipb.VolumeContentsResponse{Promised: 5e12 + 40<<30, UnreadVolumes: []string{"Volume9"}}
	res.Contents = []*apipb.VolumeContent{
		{Kind: "vm", Name: "vWS08-SQL01", Used: 480 << 30, Checkpoints: 70 << 30, Promised: 5e12},
		{Kind: "trash", Name: ".trash", Used: 90 << 30},
		{Kind: "vm", Name: "vWS08-WEB01", Used: 22 << 30, Promised: 40 << 30},
		{Kind: "media", Name: "Media", Used: 16 << 30},
		{Kind: "template", Name: fakeTemplate, Used: 3 << 30},
		{Kind: "other", Name: f.userText("exports"), Used: 1 << 30},
	}
	return connect.NewResponse(res), nil
}

func TestVolumeSaysWhatFillsIt(t *testing.T) {
	c, s := serve(t, &fake{})
	b := browser(t, c, s, "rita")
	wait.True(time.Minute, func() bool {
		_, page := read(t, b, s.URL+"/volume?name=Volume1")
		return !strings.Contains(page, "being measured")
	})
	has(t, b, s.URL+"/volume?name=Volume1", "480 GiB", "70 GiB", "5 TB", "90 GiB", "more than the volume", "&lt;img", "!<img",
		"The VMs on Volume9 are not known now")
}

func TestDiskThatExceedsItsVolumeGetsAWarning(t *testing.T) {
	f := annotatedFake(&fake{plain: true})
	c, s := serve(t, f)
	b := browser(t, c, s, "anna")
	const warning = "The disk has 5 TB, but Volume1 has only 412\u00a0GiB free."
	_, page := fillIn(t, b, s.URL, "machine", "name=big&disk=5 TB", "check")
	hasAll(t, page, warning)
	for _, link := range []string{"vm-disk-add&name=vWS08-WEB01", "vm-disk-grow&name=vWS08-WEB01&disk=disk0.raw"} {
		before := len(f.vms.recorded())
		form, page := fillIn(t, b, s.URL, link, "size=5 TB", "do")
		hasAll(t, page, warning, `name="seen"`)
		unconfirmed := len(f.vms.recorded()) - before
		form.Set("seen", "yes")
		confirmForm(t, c, b, s.URL, form)
		if confirmed := len(f.vms.recorded()) - before; unconfirmed != 0 || confirmed != 1 {
			t.Errorf("%s has sent %d requests before the confirmation and %d after it, want 0 and 1", link, unconfirmed, confirmed)
		}
	}
}

func TestSearchInAVolumeStaysOnItsPage(t *testing.T) {
	c, s := serve(t, &fake{})
	has(t, browser(t, c, s, "rita"), s.URL+"/volume?name=Volume1", `<input type="hidden" name="name" value="Volume1">`)
}
