package boot

import (
	"bytes"
	"crypto/ed25519"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"os"
	"regexp"
	"strings"
	"testing"
	"time"

	"quorate/host/boot/osimage"
)

const installationID = "0123456789abcdef"

var builder = ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize))

// server has files in place of its disks sda and sdb, and a model of GRUB and the initrd. test/servers has the real ones.
type server struct {
	System
	t     *testing.T
	boots int
}

func (s *server) must(err error) {
	s.t.Helper()
	if err != nil {
		s.t.Fatal(err)
	}
}

// newServer runs version 1.
func newServer(t *testing.T) *server {
	s := &server{Root: t.TempDir(), t: t}
	der, err := x509.MarshalPKIXPublicKey(builder.Public())
	s.must(err)
	s.must(s.createFile("/usr/lib/quorate/image-key.pem", string(pem.EncodeToMemory(&pem.Block{Type: "PUBLIC KEY", Bytes: der}))))
	for _, disk := range []string{"sda", "sdb"} {
		s.must(s.createFile("/sys/block/"+disk+"/size", "62500000"))
		for i, p := range layout {
			name := fmt.Sprint(disk, i+1)
			s.must(s.createFile("/sys/block/"+disk+"/"+name+"/uevent", fmt.Sprintf("MAJOR=8\nPARTNAME=quorate-%s-%s\n", p.role, installationID)))
			s.must(s.createFile("/dev/"+name, ""))
		}
		s.must(s.createFile("/dev/"+disk+"3", "the FAT"+string(environmentBlock(""))))
		s.setMember(disk, "in_sync")
	}
	image, err := os.ReadFile(s.updateFile(1))
	s.must(err)
	s.startKernel(image, "")
	now, err := s.thisBoot()
	s.must(err)
	s.must(os.MkdirAll(s.Root+stateDir, 0o700))
	s.must(s.commit(t.Context(), &ledger{Kept: slotA, Images: map[role]osimage.Manifest{slotA: now.image}}, now))
	return s
}

func (s *server) setMember(disk, flags string) {
	for _, a := range arrays {
		s.must(s.createFile("/sys/block/"+a.name+"/md/raid_disks", "2"))
		s.must(s.createFile(fmt.Sprintf("/sys/block/%s/md/dev-%s%d/state", a.name, disk, a.half.number()), flags))
	}
}

// updateFile makes an image whose version is its database format too.
func (s *server) updateFile(version uint32) string {
	name := fmt.Sprint(version)
	f, err := os.Create(s.Root + "/" + name + ".update")
	s.must(err)
	defer f.Close()
	_, err = f.WriteAt([]byte(strings.Repeat(name, 1000)), osimage.HeaderSize)
	s.must(err)
	s.must(osimage.Sign(f, osimage.Manifest{ID: name, Version: name, Format: version}, builder))
	return f.Name()
}

func (s *server) startKernel(image []byte, argument string) {
	s.boots++
	s.must(s.createFile("/proc/sys/kernel/random/boot_id", fmt.Sprint(s.boots)))
	s.must(s.createFile("/proc/cmdline", "quiet quorate.installation="+installationID+" "+argument))
	s.must(s.createFile(runningImage, string(image)))
}

func (s *server) variable(disk, name string) string {
	return strings.TrimPrefix(regexp.MustCompile(`(?m)^`+name+`=.*`).FindString(s.readText("/dev/"+disk+"3")), name+"=")
}

// startSlot fails the test if GRUB would start an incomplete image.
func (s *server) startSlot(partition, argument string) {
	s.t.Helper()
	image, err := os.ReadFile(s.Root + "/dev/" + partition)
	s.must(err)
	_, err = osimage.Verify(bytes.NewReader(image), []ed25519.PublicKey{builder.Public().(ed25519.PublicKey)})
	s.must(err)
	s.startKernel(image, argument)
}

func (s *server) runGRUB(disk string) {
	s.t.Helper()
	if s.variable(disk, "kept") == "" {
		disk = map[string]string{"sda": "sdb", "sdb": "sda"}[disk]
	}
	if slot := s.variable(disk, "trial"); slot != "" {
		s.must(s.createFile("/dev/"+disk+"3", strings.Replace(s.readText("/dev/"+disk+"3"), "trial="+slot, "trial=", 1)+"#"))
		s.startSlot(disk+slot, "quorate.trial="+s.variable(disk, "limit"))
		return
	}
	s.startSlot(disk+s.variable(disk, "kept"), "")
}

func (s *server) bootFrom(disk string) Status {
	s.t.Helper()
	for range 2 {
		s.runGRUB(disk)
		mustReboot, err := s.Start(s.t.Context())
		s.must(err)
		if !mustReboot {
			return s.status()
		}
	}
	s.t.Fatal("the server reboots again and again")
	return Status{}
}

func (s *server) status() Status {
	status, err := s.Status()
	s.must(err)
	return status
}

func (s *server) update(version uint32, disk string) {
	s.must(s.Try(s.t.Context(), fmt.Sprint(version), s.updateFile(version), time.Minute))
	s.bootFrom(disk)
	s.must(s.Keep(s.t.Context(), fmt.Sprint(version)))
}

func (s *server) wantVersions(status Status, running, previous string) {
	s.t.Helper()
	got := ""
	if status.Previous != nil {
		got = status.Previous.Version
	}
	if status.Running.Version != running || got != previous {
		s.t.Fatalf("the server runs %q and can go back to %q, want %q and %q", status.Running.Version, got, running, previous)
	}
}

type powerCut struct{}

// cutsPower runs work until it has made so many writes, and reports whether that was before its end.
func (s *server) cutsPower(writes int, work func()) (wasCut bool) {
	s.beforeWrite = func() {
		writes--
		if writes < 0 {
			panic(powerCut{})
		}
	}
	defer func() {
		s.beforeWrite = nil
		cause := recover()
		wasCut = cause == powerCut{}
		if cause != nil && !wasCut {
			panic(cause)
		}
	}()
	work()
	return false
}
