package installer

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"quorate/host/boot"
	"quorate/test/kit/fakeserver"
	"quorate/test/kit/operator"
)

const baseAnswers = "name: node1\r\naddress: dhcp\r\npassword: open sesame\r\n"

func (r *rig) insertStick(text string) {
	r.Write("/stick/QUORATE-Answers.txt.txt", text)
	r.Disk("sdx", fakeserver.USB, diskSize)
	r.Partition("sdx", "", "vfat")
}

func (r *rig) startUnattended() {
	var service sync.WaitGroup
	service.Go(func() { r.in.runUnattended(r.t.Context()) })
	r.t.Cleanup(service.Wait)
}

// bootWith makes the first attempt after a boot.
func (r *rig) bootWith(text string) error {
	os.RemoveAll(r.Root + runDir)
	a, _ := r.in.begin("test")
	return r.in.installAndRestart(r.t.Context(), &source{data: []byte(text)}, a)
}

func TestAnswerFileShowsAllErrorsAndIsReadAgain(t *testing.T) {
	t.Parallel()
	r := newRig(t)
	r.insertStick(baseAnswers + "disks: sdx, sdq\ngatway: 10.0.0.1\nnic: eth9\n")
	r.startUnattended()
	user := operator.Start(t, r.in.runDialogue)
	user.Do("", "did you mean gateway", "it is in use", `"sdq" matches 0`, `"eth9" matches 0`, "SN-sdb")
	r.wantUntouched()
	r.Write("/stick/QUORATE-Answers.txt.txt", baseAnswers+"disks: sn-SDB\n")
	r.Attribute("sdx", "diskseq", "2")
	user.Do("", "Quorate is installed")
	r.awaitCall("mount -t vfat -o ro,")
	r.awaitCall("systemctl reboot")
	r.wantFile("/job", "[/dev/sdb]")
}

func TestAnswerFileInstallsOnlyOnce(t *testing.T) {
	t.Parallel()
	const text = baseAnswers + "disks: auto\nexisting: erase\nerase-data: yes\n"
	r := newRig(t)
	if err := r.bootWith(text); err != nil {
		t.Fatal(err)
	}
	r.addOldInstallation()
	if err := r.bootWith(text + "# a comment\n"); !errors.Is(err, errRepeated) {
		t.Fatalf("second boot: %v", err)
	}
	if err := r.bootWith(text + "revision: 2\n"); err != nil {
		t.Fatal(err)
	}
	r.bootWith(text + "revision: 2\n")
	operator.Start(t, r.in.runDialogue).Do("", "Already installed")
}

func TestAnswerFileNeedsConsent(t *testing.T) {
	t.Parallel()
	r := newRig(t)
	r.addOldInstallation()
	r.system.Write("/etc/hostname", "node7")
	r.Data("sdb", 0, "XFSB")
	r.Disk("sdc", fakeserver.FibreChannel, diskSize)
	r.Disk("sdd", fakeserver.FibreChannel, diskSize)
	r.Data("sdd", 0, "QUORACSV")
	for disks, want := range map[string]string{
		"auto\nerase-data: yes":                "add `existing: keep`",
		"sda\nexisting: keep":                  `is "node7"`,
		"sdb\nexisting: erase":                 "add `erase-data: yes`",
		"sdb\nexisting: keep\nerase-data: yes": "choose that disk too",
		"sdb SN-sdb\nerase-data: yes":          "named twice",
		"sdc\nerase-data: yes":                 "add `allow-lun: yes`",
		"sdd\nerase-data: yes\nallow-lun: yes": "belongs to a cluster",
	} {
		if err := r.bootWith(baseAnswers + "disks: " + disks); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%q: got %v, want %q", disks, err, want)
		}
	}
	r.wantUntouched()
	r.system.Write("/etc/hostname", "node1")
	r.bootWith(baseAnswers + "disks: auto\nexisting: keep")
	r.wantFile("/job", "[/dev/sda] keep="+oldID)
	r.in.inspect = func(context.Context, string, func(string) error) error { return errors.New("damaged") }
	if err := r.bootWith(baseAnswers + "disks: auto\nexisting: erase"); err == nil {
		t.Error("erased an installation that may come from the same file")
	}
}

func TestAnswerFileByHTTP(t *testing.T) {
	t.Parallel()
	var hasFailed atomic.Bool
	web := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, request *http.Request) {
		switch {
		case !hasFailed.Swap(true):
			w.WriteHeader(http.StatusServiceUnavailable)
		case request.URL.Path != "/CZ 1/52-54-00-00-00-02":
			w.WriteHeader(http.StatusNotFound)
		default:
			fmt.Fprint(w, baseAnswers+"disks: auto")
		}
	}))
	t.Cleanup(web.Close)
	url := web.URL + "/{serial}/{mac}?token=secret"
	for name, give := range map[string]func(*rig){
		"kernel": func(r *rig) { r.Write("/proc/cmdline", "quiet quorate.answers="+url) },
		"medium": func(r *rig) { r.insertStick(url + "\r\n") },
		"typed": func(r *rig) {
			user := operator.Start(r.t, r.in.runDialogue)
			user.Do("u\r\rftp://x\r", "not an HTTP")
			user.Do("\x15"+web.URL+"/wrong\r", "404 Not Found")
			user.Type("\ru\r\r\x15" + url + "\r")
		},
	} {
		t.Run(name, func(t *testing.T) {
			r := newRig(t)
			r.Write("/sys/class/dmi/id/product_serial", "CZ 1\n")
			give(r)
			r.startUnattended()
			r.awaitCall("systemctl reboot")
			r.wantFile("/etc/systemd/network/50-management.network", "DHCP=ipv4")
			if shown := r.Read(progressFile); strings.Contains(shown, "secret") {
				t.Errorf("the token is shown: %s", shown)
			}
		})
	}
}

func TestFailedInstallationIsNotConsideredDone(t *testing.T) {
	t.Parallel()
	const text = baseAnswers + "disks: auto\nexisting: erase\n"
	r := newRig(t)
	write := r.in.writeDisks
	r.in.writeDisks = func(ctx context.Context, job boot.Installation) error {
		return errors.Join(write(ctx, job), errors.New("I/O error"))
	}
	r.bootWith(text)
	r.addOldInstallation()
	r.in.writeDisks = write
	a, _ := r.in.begin("test")
	if err := r.in.installAndRestart(t.Context(), &source{data: []byte(text)}, a); err != nil {
		t.Error(err)
	}
}

func TestShownURLHasNoSecret(t *testing.T) {
	for address, want := range map[string]string{
		"https://anna:secret@host.test/a?key=secret":    "https://host.test/a",
		"https://host.test/a?user=anna@corp&key=secret": "https://",
		"https://anna:secret?@host.test/a":              "https://",
	} {
		if got := publicURL(address); got != want {
			t.Errorf("%s is shown as %s, want %s", address, got, want)
		}
	}
}
