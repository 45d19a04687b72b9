package vm_test

import (
	"errors"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"quorate/resources/vm"
	"quorate/resources/vm/hostfile"
	"quorate/resources/vm/overlay"
	"quorate/resources/vm/swtpm"
)

const nodeSecret = "NODE-SECRET"

func succeed(t *testing.T, errs ...error) {
	t.Helper()
	if err := errors.Join(errs...); err != nil {
		t.Fatal(err)
	}
}

// besideTheNode returns the directory of a new VM, and a private directory of the node with files that a VM could have too.
func besideTheNode(t *testing.T) (folder, private string) {
	t.Helper()
	volume := t.TempDir()
	private = t.TempDir()
	_, err := vm.Create(t.Context(), volume, vm.Spec{Name: "web", MemoryMiB: 64, CPUs: 1, DiskSize: 1 << 20})
	succeed(t, err, os.Chmod(private, 0o700), os.Mkdir(private+"/1", 0o755), os.Mkdir(private+"/2", 0o755))
	for _, name := range []string{"secret", "index.json", "1.state", "1-0.qcow2", "1/tpm2-00.permall", "2/kept"} {
		succeed(t, os.WriteFile(filepath.Join(private, name), []byte(nodeSecret), 0o644)) //nolint:gosec // its directory is private
	}
	return filepath.Join(volume, "web"), private
}

// describeTree lists the names, modes and sizes below a directory.
func describeTree(t *testing.T, dir string) (text string) {
	t.Helper()
	succeed(t, filepath.Walk(dir, func(path string, info fs.FileInfo, err error) error {
		if err == nil {
			text += path + " " + info.Mode().String() + " " + info.ModTime().String() + "\n"
		}
		return err
	}))
	return text
}

func TestNoLinkLeadsOutOfTheDirectoryOfAVM(t *testing.T) {
	secretIn := func(text []byte, err error) error {
		if strings.Contains(string(text), nodeSecret) {
			return nil
		}
		return errors.Join(err, errors.New("the secret was not read"))
	}
	for name, c := range map[string]struct {
		link, to string
		do       func(folder string) error
	}{
		"the TPM's state is read": {"tpm", "", func(f string) error { return secretIn(swtpm.State(f)) }},
		"the TPM gets its directory": {"tpm", "", func(f string) error {
			_, _, err := swtpm.Open(f, uint32(os.Geteuid()), false) //nolint:gosec // a user's ID fits
			return err
		}},
		"an incoming TPM is emptied": {"tpm", "", func(f string) error {
			_, _, err := swtpm.Open(f, uint32(os.Geteuid()), true) //nolint:gosec // a user's ID fits
			return err
		}},
		"the TPM is switched":    {"tpm", "", func(f string) error { return swtpm.Use(f, 2) }},
		"the TPM is kept":        {"tpm", "", func(f string) error { return overlay.KeepTPM(f, 1) }},
		"the TPM is restored":    {"tpm", "", func(f string) error { return overlay.RestoreTPM(f, 1, f) }},
		"the index is read":      {"checkpoints", "", func(f string) error { return secretIn(vm.ReadCheckpointIndex(f)) }},
		"checkpoints are swept":  {"checkpoints", "", func(f string) error { return overlay.Sweep(f, 9, nil, nil) }},
		"a state is hard-linked": {"checkpoints", "", func(f string) error { return overlay.LinkState(f, 1, 2) }},
		"settings are revived": {"old.yaml", "secret", func(f string) error {
			_, _, err := vm.Revival{From: f, Name: "old", Folder: f + "/../old"}.Settings()
			if err != nil && !strings.Contains(err.Error(), "is a link") {
				return nil
			}
			return err
		}},
		"a state is read": {"saved-1.state", "secret", func(f string) error {
			_, err := vm.StateSettings(f + "/saved-1.state")
			if err != nil && !strings.Contains(err.Error(), "is a link") {
				return nil
			}
			return err
		}},
		"a clone's settings are written": {"copy.yaml", "secret", func(f string) error {
			text, err := vm.ReadSettings(f)
			succeed(t, err, os.WriteFile(vm.SettingsPath(f), append(text, "iso: copy.yaml\n"...), 0o600))
			_, err = vm.Clone{From: f, To: filepath.Join(filepath.Dir(f), "copy")}.Make(t.Context())
			return err
		}},
	} {
		t.Run(name, func(t *testing.T) {
			folder, private := besideTheNode(t)
			succeed(t, os.Symlink(filepath.Join(private, c.to), filepath.Join(folder, c.link)))
			before := describeTree(t, private)
			if c.do(folder) == nil {
				t.Errorf("the link %s was followed", c.link)
			}
			if after := describeTree(t, private); after != before {
				t.Errorf("the node's directory has changed from\n%sto\n%s", before, after)
			}
		})
	}
}

func basedOn(t *testing.T, image, base, format string) {
	t.Helper()
	if _, err := exec.LookPath("qemu-img"); err != nil {
		t.Skip("qemu-img is not here; install Debian's qemu-utils")
	}
	create := exec.Command("qemu-img", "create", "-q", "-u", "-f", "qcow2", "-F", format, "-b", base, image, "1M")
	if out, err := create.CombinedOutput(); err != nil {
		t.Fatalf("qemu-img failed: %v: %s", err, out)
	}
}

func TestBaseImageIsNotInAPrivateDirectory(t *testing.T) {
	folder, private := besideTheNode(t)
	basedOn(t, folder+"/shaped", private+"/secret", "raw")
	files, _, err := newHost(t, runDir(t)).OpenDisk(folder, vm.Disk{Path: "shaped", Format: "qcow2"})
	hostfile.CloseAll(files)
	if err == nil || !strings.Contains(err.Error(), "not everybody may enter "+private) {
		t.Errorf("OpenDisk with a base image in a private directory = %v, want a refusal that names the directory", err)
	}
}

func TestRestoredSettingsNameNoFileByAMergeKey(t *testing.T) {
	settings := "uuid: 11111111-1111-4111-8111-111111111111\nmachine_type: pc-q35-7.2\ncpu_model: x86-64-v2\nmemory_mib: 64\ncpus: 1\n" +
		"<<: {disks: [{path: /dev/sda, format: raw, size: 1048576}]}\n"
	p := vm.FromPoint{Folder: t.TempDir() + "/web", Files: map[string][]byte{"settings.yaml": []byte(settings)}}
	if _, err := p.Original(); err != nil {
		t.Fatal(err)
	}
	if s, _, _, err := p.Settings(); err == nil {
		t.Errorf("the restored VM has the disks %v, which the restore point does not have", s.Disks)
	}
}
