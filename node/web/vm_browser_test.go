package web

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"sync/atomic"
	"testing"

	"connectrpc.com/connect"

	"quorate/cluster/api/apipb"
	"quorate/resources/media"
	chromium "quorate/test/browser"
	"quorate/test/kit/skip"
)

// uploadedSize is two and a half chunks.
const uploadedSize = 5 * media.ChunkSize / 2

// uploadPattern uploads a file whose bytes count up from first, modulo 251.
func uploadPattern(b *chromium.Browser, first int) {
	b.Run(fmt.Sprintf(`(() => {
  const files = new DataTransfer()
  files.items.add(new File([new Uint8Array(%d).map((_, i) => (i + %d) %% 251)], "setup.iso"))
  document.querySelector("[type=file]").files = files.files
  document.querySelector("#transfers").replaceChildren()
  document.querySelector("#upload").requestSubmit()
  return ""
})()`, uploadedSize, first))
}

// TestUploadResumes interrupts uploads by a node that is unavailable, and by a refusal that ends them.
func TestUploadResumes(t *testing.T) {
	f := &fake{}
	f.vms.library.Folder = t.TempDir()
	c, s := serve(t, f)
	b := signedIn(t, c, s)
	failAt := func(offset int64, code connect.Code) {
		var failed atomic.Bool
		f.vms.chunkFault.Store(new(func(at int64) error {
			if at == offset && !failed.Swap(true) {
				return connect.NewError(code, errors.New("the volume is gone"))
			}
			return nil
		}))
	}
	b.Open(s.URL + "/media")
	for _, first := range []int{0, 1} { // the second file has the same name and size, and must not continue the first
		failAt(media.ChunkSize, connect.CodeFailedPrecondition)
		uploadPattern(b, first)
		b.Sees("The volume is gone.")
	}
	b.Open(s.URL + "/media")
	b.Sees("2 MiB of 5 MiB are uploaded.")
	failAt(2*media.ChunkSize, connect.CodeUnavailable)
	uploadPattern(b, 1)
	b.Sees("Trying again")
	b.Shots("vm-upload")
	b.Sees("The upload is complete.")
	var chunks []int64
	for _, r := range f.vms.recorded() {
		chunks = append(chunks, r.(*apipb.UploadWriteRequest).Offset/media.ChunkSize)
	}
	if want := []int64{0, 0, 1, 2}; !slices.Equal(chunks, want) {
		t.Errorf("stored chunks = %v, want %v", chunks, want)
	}
	want := make([]byte, uploadedSize)
	for i := range want {
		want[i] = byte((i + 1) % 251)
	}
	if got, err := os.ReadFile(filepath.Join(f.vms.library.Folder, "setup.iso")); !bytes.Equal(got, want) {
		t.Errorf("the image has %d bytes and differs from the second file (%v)", len(got), err)
	}
}

// TestSelectionSurvivesSearch selects VMs from two searches and moves them. Then it resets one from the menu of its page.
func TestSelectionSurvivesSearch(t *testing.T) {
	skip.IfShort(t)
	f := &fake{large: 62}
	c, s := serve(t, f)
	b := signedIn(t, c, s)
	b.Open(s.URL + "/machines?find=vm-061")
	b.Run(`document.querySelector("#select-all").click(); ""`)
	b.Sees("Selected: 10")
	b.Run(`Object.assign(document.querySelector("main [name=find]"), {value: "DC01"})
  .dispatchEvent(new Event("input", {bubbles: true})); ""`)
	b.Sees("1 of 4007 VMs")
	b.Fill("Select vWS08-DC01", "yes")
	b.Press("Migrate")
	b.Fill("Target node", "a01")
	b.Press("Next")
	b.Press("Do it")
	b.Sees("Succeeded: 11 of 11.")
	if done := f.done(); len(done) != 11 || !slices.Contains(done, `anna moves vm-0619 to "a01"`) {
		t.Errorf("requests = %q, want 11 migrations to a01", done)
	}
	b.Open(s.URL + "/machine?name=vm-0619")
	b.Until("see a second thumbnail",
		`(e => e.src.includes("&at=") && e.complete && e.naturalWidth === 640)(document.querySelector("main img"))`)
	b.Press("More actions")
	b.Press("Reset")
	b.Press("Do it")
	b.Sees("vm-0619 was told to reset.")
	wantRequest(t, f, `name: "vm-0619" operation: "reset"`)
}

// vmPictures are the states of the pages of VMs, by the names of their screenshots.
var vmPictures = map[string]string{
	"list": "/machines", "overview": "/machine?name=vWS08-SQL01", "settings": "/machine?name=vWS08-SQL01&tab=settings",
	"checkpoints": "/machine?name=vWS08-SQL01&tab=checkpoints", "backups": "/machine?name=vWS08-SQL01&tab=backups",
	"history": "/machine?name=vWS08-SQL01&tab=history&log=1", "template": "/machine?name=" + fakeTemplate, "off": "/machine?name=vWS08-WEB01",
	"media": "/media", "new": "/wizard?do=machine&firmware=uefi", "size": "/wizard?do=vm-size&name=vWS08-SQL01",
	"failover": "/wizard?do=vm-failover&name=vWS08-SQL01", "selection": "/wizard?do=vms-migrate&vm=vWS08-SQL01&vm=vWS08-DC01",
}

// TestVMPagesAreAccessible runs axe-core on the pages of VMs. If SHOTS is set, it also writes screenshots to that directory.
func TestVMPagesAreAccessible(t *testing.T) {
	skip.Slow(t)
	axe, err := os.ReadFile("tools/node_modules/axe-core/axe.min.js")
	if err != nil {
		t.Skip("axe-core is not here; `make check` installs it")
	}
	c, s := serve(t, annotatedFake(&fake{plain: true}))
	b := signedIn(t, c, s)
	for name, path := range vmPictures {
		b.Open(s.URL + path)
		b.Accessible(axe)
		b.Shots("vm-" + name)
	}
	b.Open(s.URL + vmPictures["overview"])
	b.Press("More actions")
	b.Accessible(axe)
	b.Shots("vm-menu")
}
