package vm

import (
	"context"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"
)

// setAside returns the revival of a VM web whose only disk is based on the image at a path, as the image names it.
func setAside(t *testing.T, root, base string) Revival {
	t.Helper()
	folder, aside := filepath.Join(root, "web"), filepath.Join(t.TempDir(), "content")
	s, err := Create(t.Context(), root, spec("web"))
	if err != nil {
		t.Fatal(err)
	}
	top := filepath.Join(folder, "top.qcow2")
	out, err := exec.Command("qemu-img", "create", "-u", "-f", "qcow2", "-F", "raw", "-b", base, top, "1M").CombinedOutput()
	text, readErr := os.ReadFile(SettingsPath(folder))
	text = []byte(strings.NewReplacer(s.Disks[0].Path, "top.qcow2", "format: raw", "format: qcow2").Replace(string(text)))
	err = errors.Join(err, readErr, os.WriteFile(SettingsPath(folder), text, 0o600),
		os.WriteFile(resolve(folder, base), nil, 0o600), os.Chmod(resolve(folder, base), 0o644), os.Rename(folder, aside))
	if err != nil {
		t.Fatalf("failed to set up the VM: %v\n%s", err, out)
	}
	return Revival{From: aside, Name: "web", Folder: folder}
}

func TestRevivalUnderAnotherNameKeepsItsBase(t *testing.T) {
	for _, absolute := range []bool{false, true} {
		root, base := t.TempDir(), "base.raw"
		if absolute {
			base = filepath.Join(root, "web", base)
		}
		r := setAside(t, root, base)
		r.Folder = filepath.Join(root, "web-old")
		if err := r.Do(); (err != nil) != absolute || absolute && !strings.Contains(err.Error(), base) {
			t.Errorf("with the base %s: %v, want a refusal only for the absolute path", base, err)
		}
	}
}

func TestRevivalWarnsOfItsBase(t *testing.T) {
	root, discarded := t.TempDir(), time.Now().Add(time.Hour)
	base := filepath.Join(root, "golden.raw")
	r := setAside(t, root, base)
	if err := r.Do(); err != nil || len(r.Warnings(discarded)) > 0 {
		t.Fatalf("Do with an unchanged base = %v with warnings %q, want nil and none", err, r.Warnings(discarded))
	}
	warnsOf := func(what string, err error) {
		t.Helper()
		if got := r.Warnings(discarded); err != nil || len(got) != 1 || !strings.Contains(got[0], base) {
			t.Errorf("the base was %s (%v): got %q, want a warning that names it", what, err, got)
		}
	}
	warnsOf("changed", os.Chtimes(base, time.Time{}, discarded.Add(time.Minute)))
	warnsOf("deleted", os.Remove(base))
}

// observer is a context that calls a function whenever a copy checks it.
type observer struct {
	context.Context
	observe func()
}

func (o observer) Err() error {
	o.observe()
	return nil
}

func TestCopiedDiskAppearsWhenItIsComplete(t *testing.T) {
	root := t.TempDir()
	folder := filepath.Join(root, "web")
	from := filepath.Join(t.TempDir(), "content")
	observed := false
	during := observer{t.Context(), func() {
		observed = true
		if remains, _ := SweepIncomplete(root); len(entries(t, folder)) > 0 || !remains {
			t.Errorf("during the copy the VM's directory has %v, want the copy where a sweep finds it", entries(t, folder))
		}
	}}
	err := errors.Join(os.Mkdir(folder, 0o700), os.WriteFile(from, []byte("data"), 0o600), CopyDiskInto(during, from, folder, "d.raw"))
	if err != nil {
		t.Fatal(err)
	}
	got, err := os.ReadFile(filepath.Join(folder, "d.raw"))
	if left := entries(t, root); string(got) != "data" || !observed || !slices.Equal(left, []string{"web"}) {
		t.Errorf("copy = %q (%v), observed = %v, volume = %v; want \"data\", true and [web]", got, err, observed, left)
	}
}
