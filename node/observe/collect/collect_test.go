package collect

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

// node makes the files of a node, and a journalctl that prints its arguments and what is in the file journal.
func node(t *testing.T, journal string, files map[string]string) Node {
	t.Helper()
	dir := t.TempDir()
	files["bin/journalctl"], files["journal"] = "#!/bin/sh\necho \"$@\"\n. "+dir+"/journal\n", journal
	for name, text := range files {
		path := filepath.Join(dir, name)
		if err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o755), os.WriteFile(path, []byte(text), 0o700)); err != nil {
			t.Fatal(err)
		}
	}
	t.Setenv("PATH", filepath.Join(dir, "bin")+":"+os.Getenv("PATH"))
	return Node{EtcDir: filepath.Join(dir, "etc"), StateDir: filepath.Join(dir, "state"), MachinesDir: filepath.Join(dir, "machines")}
}

func collected(t *testing.T, n Node) map[string]File {
	t.Helper()
	out := map[string]File{}
	if err := n.Send(t.Context(), time.Unix(100, 0), time.Unix(200, 0), func(f File) error { out[f.Name] = f; return nil }); err != nil {
		t.Fatal(err)
	}
	return out
}

func TestNodeIsCollectedWithoutSecrets(t *testing.T) {
	n := node(t, "echo login with geheim-1, agent with geheim-2 at https://anna:pw@10.0.0.1/x", map[string]string{
		"etc/clusterd.yaml": "# was password: geheim-0\nlisten: \":7400\"\nmetrics:\n  token-file: /etc/quorate/token\n" +
			"backup-password: geheim-3\n",
		"etc/noded.yaml": "# nothing is set\n",
		"etc/enroll.key": "geheim-4",
		"state/san.yaml": "favourites:\n  - portal: 10.0.0.9:3260\n    chap: {user: u, password: geheim-1, peer_password: " +
			"'geheim-5'}\n",
		"machines/web/qemu.log":     "\x00\x00qemu: geheim-1 geheim-3 -----BEGIN PRIVATE KEY-----\ngeheim\n-----END PRIVATE KEY-----\n",
		"machines/web/console.log":  "geheim: what the guest prints",
		"machines/idle/qemu.log":    "",
		"machines/web/machine.yaml": "geheim",
	})
	n.Secrets = []string{"geheim-2", "", "a"}
	files := collected(t, n)
	for name, want := range map[string]string{
		"clusterd.log": "--unit=clusterd.service --since=@100 --until=@201\n" +
			"login with (hidden), agent with (hidden) at https://(hidden)@10.0.0.1/x\n",
		"noded.log":             "--unit=noded.service",
		"config/clusterd.yaml":  "token-file: /etc/quorate/token\nbackup-password: (hidden)",
		"config/noded.yaml":     "",
		"config/san.yaml":       "portal: 10.0.0.9:3260",
		"machines/web/qemu.log": "qemu: (hidden) (hidden) (hidden)\n",
	} {
		f, there := files[name]
		if !there || f.Fault != "" || !strings.Contains(string(f.Data), want) {
			t.Errorf("%s: %v, %q, %s, want %q", name, there, f.Data, f.Fault, want)
		}
		delete(files, name)
		if strings.Contains(string(f.Data), "geheim") {
			t.Errorf("collected file %s contains a secret: %s", name, f.Data)
		}
	}
	if len(files) > 0 {
		t.Errorf("unexpected files were collected: %v", files)
	}
}

func TestFaultsAreNamed(t *testing.T) {
	n := node(t, "echo no journal files >&2; exit 3",
		map[string]string{"etc/clusterd.yaml": "a: [", "etc/noded.yaml": strings.Repeat("#", maxFile+1)})
	files := collected(t, n)
	for name, want := range map[string]string{
		"clusterd.log": "exit status 3 no journal files", "config/clusterd.yaml": "yaml", "config/noded.yaml": "at most",
	} {
		if f := files[name]; !strings.Contains(f.Fault, want) {
			t.Errorf("%s: %q, want %q", name, f.Fault, want)
		}
	}
	stop := errors.New("nobody listens")
	if err := n.Send(t.Context(), time.Unix(0, 0), time.Unix(1, 0), func(File) error { return stop }); !errors.Is(err, stop) {
		t.Errorf("Send with a failing callback = %v, want %v", err, stop)
	}
}

func TestEndOfALongJournalIsKept(t *testing.T) {
	out := &tail{limit: 20}
	for _, line := range []string{"first\n", "second\n", "third\n", "a fourth one\n", "and a fifth\n", "sixth\n"} {
		if _, err := out.Write([]byte(line)); err != nil {
			t.Fatal(err)
		}
	}
	if got := string(out.end()); got != "and a fifth\nsixth\n" || !out.cut {
		t.Errorf("end() = %q, cut = %v, want the last two lines and true", got, out.cut)
	}
}
