package store_test

import (
	"bytes"
	"crypto/sha256"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"quorate/protection/store"

	"filippo.io/age"
)

func (g *target) newKey() {
	key, err := age.GenerateX25519Identity()
	must(g.t, err)
	g.recipients, g.identities = []string{" " + key.Recipient().String() + "\r\n"}, "\ufeff# a comment\r\n"+key.String()+" \r\n"
}

func TestEncryptedPoints(t *testing.T) {
	g := newTarget(t)
	g.newKey()
	g.backUp("a")
	g.write(0, 1)
	g.crash()
	if p := g.backUp("b"); methods(p) != "compare compare" || p.Disks[0].Stored > tables+3*block {
		t.Errorf("backup after a crash = %+v, want method compare for both disks and at most 3 data blocks stored for disk 0", p.Disks)
	}
	g.allRestore()
	data := g.disks[0].blocks[1]
	plainSum := sha256.Sum256(data)
	filepath.WalkDir(g.dir, func(path string, _ fs.DirEntry, _ error) error {
		text, _ := os.ReadFile(path)
		for _, secret := range [][]byte{data[:32], plainSum[:], []byte("secret settings"), []byte(strings.TrimSpace(g.recipients[0]))} {
			if bytes.Contains(text, secret) {
				t.Errorf("%s contains %q unencrypted", path, secret)
			}
		}
		return nil
	})

	other := *g
	other.newKey()
	for _, key := range []string{"", "nonsense", other.identities} {
		if _, err := g.Files(t.Context(), store.Reading{Machine: name, ID: "b", Identities: key}); !errors.Is(err, store.ErrNeedsKey) {
			t.Errorf("Files with the key %q = %v, want ErrNeedsKey", key, err)
		}
	}
	if other.backUp("c").Incremental() {
		t.Error("the restore point with another key is incremental, want full")
	}
	keyless := store.Reading{Machine: name, ID: "b"}
	must(t, g.Verify(t.Context(), keyless))
	flip(t, g.path("a", "disk0.qcow2.2.age"), 5000)
	for _, r := range []store.Reading{keyless, g.reading("b")} {
		if err := g.Verify(t.Context(), r); !errors.Is(err, store.ErrDamaged) {
			t.Errorf("Verify with a flipped bit = %v, want ErrDamaged", err)
		}
	}
}

func TestEncryptedChainsEndAndFreeTheirSpace(t *testing.T) {
	g := newTarget(t)
	g.newKey()
	for i := range 16 {
		g.write(0, int64(i))
		if p := g.backUp(fmt.Sprint("p", i)); p.Incremental() != (i%14 != 0) {
			t.Errorf("restore point %d = %+v, want incremental = %v", i, p.Disks, i%14 != 0)
		}
		must(t, g.Remove(t.Context(), name, fmt.Sprint("p", i-1)))
		if i >= 13 {
			g.allRestore()
		}
		if len(g.folders()) != i%14+1 {
			t.Fatalf("directories after restore point %d = %v, want %d", i, g.folders(), i%14+1)
		}
	}
}

func TestPrivateKeyIsRefusedAndNotShown(t *testing.T) {
	key, _ := age.GenerateX25519Identity()
	if err := store.CheckRecipients([]string{key.String()}); err == nil ||
		strings.Contains(strings.ToUpper(err.Error()), key.String()[20:30]) {
		t.Errorf("CheckRecipients with a private key = %v, want an error that does not show the key", err)
	}
	if err := store.CheckRecipients([]string{"age1wrong"}); err == nil || !strings.Contains(err.Error(), "age1wrong") {
		t.Errorf("CheckRecipients with an invalid key = %v, want an error that names it", err)
	}
}

// TestManualRestoresWithoutQuorate runs the script of docs/reference/backup-format.md.
func TestManualRestoresWithoutQuorate(t *testing.T) {
	if _, err := exec.LookPath("age"); err != nil {
		t.Skip("age is not here; install Debian's age")
	}
	manual, err := os.ReadFile("../../docs/reference/backup-format.md")
	must(t, err)
	script := regexp.MustCompile("(?s)```sh\n(for head in .*?)```").FindSubmatch(manual)
	if script == nil {
		t.Fatal("docs/reference/backup-format.md has no restore script that begins with \"for head in\"")
	}
	g, work := newTarget(t), t.TempDir()
	key, _ := age.GenerateX25519Identity()
	g.recipients = []string{key.Recipient().String()}
	g.chain()
	must(t, os.WriteFile(filepath.Join(work, "key.txt"), []byte(key.String()), 0o600))
	sh := exec.Command("sh", "-ec", string(script[1]))
	sh.Dir, sh.Env = work, append(os.Environ(), "FROM="+g.path(), "POINT=d")
	if out, err := sh.CombinedOutput(); err != nil {
		t.Fatalf("the manual's restore script failed: %v: %s", err, out)
	}
	equal(t, filepath.Join(work, "disk0.raw"), g.points["d"][0])
	if text, _ := os.ReadFile(filepath.Join(work, setting)); string(text) != "secret settings of d" {
		t.Errorf("restored settings = %q, want \"secret settings of d\"", text)
	}
}
