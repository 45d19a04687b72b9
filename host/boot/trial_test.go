package boot

import (
	"errors"
	"os"
	"strings"
	"syscall"
	"testing"
	"time"

	"quorate/host/boot/osimage"
)

func TestImageIsTriedOnce(t *testing.T) {
	s := newServer(t)
	s.must(s.Try(t.Context(), "first", s.updateFile(2), time.Minute))
	if s.Keep(t.Context(), "first") == nil {
		t.Fatal("an image was kept before it had run")
	}
	s.wantVersions(s.bootFrom("sda"), "2", "1")
	s.must(s.Annotate("first", "no network"))
	status := s.bootFrom("sdb")
	s.wantVersions(status, "1", "")
	if status.Stage != FellBack || !status.Started || status.Note != "no network" || s.Keep(t.Context(), "first") == nil {
		t.Errorf("after the trial: %+v", status)
	}

	s.must(s.Try(t.Context(), "hangs", s.updateFile(3), time.Minute))
	s.runGRUB("sda")
	if status := s.bootFrom("sda"); status.Stage != FellBack || status.Started {
		t.Errorf("after an image that hangs: %+v", status)
	}
	s.must(s.Try(t.Context(), "cancelled", s.updateFile(3), time.Minute))
	s.must(s.Disarm(t.Context()))
	s.wantVersions(s.bootFrom("sdb"), "1", "")
}

func TestKeepEndsTheDeadline(t *testing.T) {
	s := newServer(t)
	s.must(syscall.Mkfifo(s.Root+deadlinePipe, 0o600))
	pipe, err := os.OpenFile(s.Root+deadlinePipe, os.O_RDONLY|syscall.O_NONBLOCK, 0)
	s.must(err)
	s.update(2, "sda")
	_, err = pipe.Read(make([]byte, 10))
	s.must(errors.Join(err, pipe.Close()))
	s.must(s.Keep(t.Context(), "2"))
	s.wantVersions(s.bootFrom("sdb"), "2", "1")
}

func TestPowerCutBeforeEachWriteOfAnUpdate(t *testing.T) {
	t.Parallel()
	for _, disk := range []string{"sda", "sdb"} {
		outcomes := map[string]int{}
		for writes := 0; ; writes++ {
			s := newServer(t)
			s.update(2, "sda")
			if !s.cutsPower(writes, func() { s.update(3, "sda") }) {
				break
			}
			want := "2"
			if status := s.status(); status.Trial == "3" && status.Stage == Kept {
				want = "3"
			}
			status := s.bootFrom(disk)
			if status.Stage == Trying {
				status = s.bootFrom(disk)
			}
			if status.Running.Version != want {
				t.Fatalf("after %d writes, %s boots %+v, want version %s", writes, disk, status, want)
			}
			outcomes[want]++
			s.update(4, disk)
			s.wantVersions(s.bootFrom("sda"), "4", want)
		}
		if outcomes["2"] < 10 || outcomes["3"] == 0 {
			t.Errorf("the cuts have ended with the versions %v", outcomes)
		}
	}
}

func TestOutdatedDiskIsRepairedDespitePowerCuts(t *testing.T) {
	t.Parallel()
	for writes, wasCut := 0, true; wasCut; writes++ {
		s := newServer(t)
		s.must(os.Rename(s.Root+"/sys/block/sda", s.Root+"/pulled"))
		s.setMember("sda", "")
		s.update(2, "sdb")
		s.update(3, "sdb")
		s.must(os.Rename(s.Root+"/pulled", s.Root+"/sys/block/sda"))
		wasCut = s.cutsPower(writes, func() { s.bootFrom("sda") })
		s.wantVersions(s.bootFrom("sda"), "3", "2")
		s.must(s.StartPrevious(t.Context()))
		s.wantVersions(s.bootFrom("sda"), "2", "3")
	}
}

func TestDamagedSlotIsRewritten(t *testing.T) {
	s := newServer(t)
	s.must(os.Truncate(s.Root+"/dev/sda4", osimage.HeaderSize+1))
	s.must(s.createFile(damagedList, "/dev/sda4\n"))
	s.bootFrom("sdb")
	s.wantVersions(s.bootFrom("sda"), "1", "")
}

func TestWayBack(t *testing.T) {
	s := newServer(t)
	s.update(2, "sda")
	damaged := s.updateFile(3)
	s.must(os.Truncate(damaged, osimage.HeaderSize+1))
	if err := s.Try(t.Context(), "damaged", damaged, time.Minute); !errors.Is(err, osimage.ErrDamaged) {
		t.Fatalf("Try of a damaged file = %v", err)
	}
	s.must(s.CloseWayBack(t.Context(), 1))
	s.must(s.Try(t.Context(), "back", "", time.Minute))
	s.bootFrom("sda")
	s.must(s.Keep(t.Context(), "back"))
	s.wantVersions(s.bootFrom("sdb"), "1", "2")

	s.startSlot("sda"+s.variable("sda", "previous"), "quorate.chosen=previous")
	_, err := s.Start(t.Context())
	s.must(err)
	s.wantVersions(s.bootFrom("sdb"), "2", "1")

	s.must(s.CloseWayBack(t.Context(), 2))
	if !errors.Is(s.StartPrevious(t.Context()), errNoWayBack) || s.variable("sdb", "previous") != "" {
		t.Error("the way back is open to an image that cannot read the database")
	}
}

func TestOnlyAWorkingDiskCanStopAnUpdate(t *testing.T) {
	s := newServer(t)
	s.must(os.Remove(s.Root + "/dev/sdb5"))
	if err := s.Try(t.Context(), "first", s.updateFile(2), time.Minute); err == nil || !strings.Contains(err.Error(), "boot disk /dev/sdb") {
		t.Fatalf("Try = %v, want the name of the disk", err)
	}
	s.wantVersions(s.bootFrom("sda"), "1", "")
	s.setMember("sdb", "faulty,write_error")
	s.update(2, "sda")
	s.wantVersions(s.bootFrom("sda"), "2", "1")
}

func TestDiskThatCannotBeMadeBootableHasFailed(t *testing.T) {
	s := newServer(t)
	slot := s.Root + "/dev/sdb4"
	s.must(os.Rename(slot, slot+".away"))
	for _, want := range []DiskState{Failed, InSync} {
		_, startErr := s.Start(t.Context())
		m, err := s.Mirror()
		if err != nil || m.Disks[0].State != InSync || m.Disks[1].State != want {
			t.Fatalf("after a start with the error %v the mirror is %+v, %v; want sdb in the state %v", startErr, m, err, want)
		}
		if want == Failed {
			s.must(os.Rename(slot+".away", slot))
		}
	}
}

func TestDamagedPreviousImageIsNotStarted(t *testing.T) {
	for _, length := range []int64{0, osimage.HeaderSize + 1} {
		s := newServer(t)
		s.update(2, "sda")
		s.must(os.Truncate(s.Root+"/dev/sda4", length))
		s.must(os.Truncate(s.Root+"/dev/sdb4", length))
		if err := s.StartPrevious(t.Context()); err == nil {
			t.Errorf("an image with %d bytes was chosen", length)
		}
		s.wantVersions(s.bootFrom("sda"), "2", "1")
	}
}

func TestVariablesStayIfNoDiskCanReplaceTheImage(t *testing.T) {
	s := newServer(t)
	s.must(s.Try(t.Context(), "first", s.updateFile(2), time.Minute))
	s.runGRUB("sda")
	slots := []string{s.Root + "/dev/sda4", s.Root + "/dev/sdb4"}
	for _, slot := range slots {
		s.must(os.Rename(slot, slot+".away"))
	}
	if _, err := s.Start(t.Context()); err == nil {
		t.Error("Start has succeeded although the kept image cannot be read")
	}
	for _, slot := range slots {
		s.must(os.Rename(slot+".away", slot))
	}
	s.wantVersions(s.bootFrom("sda"), "1", "")
}

func TestImagesDoNotNeedTheMirrorOfTheLogs(t *testing.T) {
	s := newServer(t)
	s.update(2, "sda")
	s.must(os.RemoveAll(s.Root + "/sys/block/md1"))
	s.must(s.StartPrevious(t.Context()))
	s.wantVersions(s.bootFrom("sdb"), "1", "2")
}
