package sshdir

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"quorate/test/kit/skip"
)

func TestFolderOnAnotherComputer(t *testing.T) {
	for typed, want := range map[string]string{
		"ssh://esxi1/vmfs/volumes/1": "esxi1:/vmfs/volumes/1 ", "SSH://root@10.0.0.1:2222/srv/a%20b": "root@10.0.0.1:/srv/a b 2222",
		"ssh://[fd00::1]/srv": "[fd00::1]:/srv ",
		"esxi1:/srv":          "", "ssh://esxi1": "", "http://esxi1/srv": "", "ssh:///srv": "", "ssh://root:secret@esxi1/srv": "",
		"ssh://-oProxyCommand=reboot/srv": "", "ssh://-oProxyCommand=reboot@esxi1/srv": "", "ssh://a%3Ab@esxi1/srv": "",
	} {
		target, port, err := sshTarget(typed)
		if got := target + " " + port; want != "" && (err != nil || got != want) || want == "" && err == nil {
			t.Errorf("%s is %q, %v, want %q", typed, got, err, want)
		}
	}
}

// TestDirectoryIsMountedOverSSHWithServer checks that the remote directory is mounted read-only and unmounted
// afterwards. ssh starts the server as a child process, without a port.
func TestDirectoryIsMountedOverSSHWithServer(t *testing.T) {
	const server = "/usr/sbin/sshd"
	skip.UnlessServer(t, server)
	// Debian's sshd needs this directory for privilege separation, and only its service creates it.
	if err := os.MkdirAll("/run/sshd", 0o755); err != nil {
		t.Skipf("needs root: %v", err)
	}
	dir, folder := t.TempDir(), t.TempDir()
	at := func(name string) string { return filepath.Join(dir, name) }
	for _, key := range []string{"host", "user"} {
		if out, err := exec.Command("ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", at(key)).CombinedOutput(); err != nil {
			t.Fatalf("ssh-keygen failed: %v: %s", err, out)
		}
	}
	ssh, err := exec.LookPath("ssh")
	if err != nil {
		t.Skip("ssh is not here; install Debian's openssh-client")
	}
	for name, text := range map[string]string{
		at("sshd"): fmt.Sprintf("HostKey %s\nAuthorizedKeysFile %s.pub\nStrictModes no\nPermitRootLogin yes\nUsePAM no\n"+
			"Subsystem sftp internal-sftp\n", at("host"), at("user")),
		at("conf"): fmt.Sprintf("Host *\nProxyCommand %s -i -f %s\nIdentityFile %s\nStrictHostKeyChecking no\nUserKnownHostsFile /dev/null\n"+
			"LogLevel ERROR\n", server, at("sshd"), at("user")),
		at("ssh"): fmt.Sprintf("#!/bin/sh\nexec %s -F %s \"$@\"\n", ssh, at("conf")),

		filepath.Join(folder, "web 1.vmx"): "a machine",
	} {
		if err := os.WriteFile(name, []byte(text), 0o700); err != nil {
			t.Fatal(err)
		}
	}
	t.Setenv("PATH", dir+":"+os.Getenv("PATH"))
	r, err := Mount(t.Context(), "ssh://root@elsewhere"+folder+"/", os.Stderr)
	if err != nil {
		t.Fatal(err)
	}
	defer r.Close()
	path := filepath.Join(r.Path, "web 1.vmx")
	if text, err := os.ReadFile(path); err != nil || string(text) != "a machine" {
		t.Errorf("ReadFile on the mount = %q, %v, want \"a machine\"", text, err)
	}
	if err := os.WriteFile(path, nil, 0o600); err == nil {
		t.Error("WriteFile on the read-only mount succeeded")
	}
	if got, want := r.WithURL("no "+path), "no ssh://root@elsewhere"+folder+"/web 1.vmx"; got != want {
		t.Errorf("%q, want %q", got, want)
	}
	r.Close()
	if _, err := os.Lstat(r.Path); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("Lstat of the mount point after close = %v, want ErrNotExist", err)
	}
	if _, err := Mount(t.Context(), "ssh://root@elsewhere/srv/none", nil); err == nil || !strings.Contains(err.Error(), "No such file") {
		t.Errorf("Mount of a missing directory = %v, want an error with the words of sshfs", err)
	}
}
