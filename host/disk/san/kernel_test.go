package san

import (
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"

	"go.uber.org/zap"

	"quorate/host/disk"
	"quorate/host/disk/iscsi"
	"quorate/host/disk/kernel"
	"quorate/test/kit/skip"
	"quorate/test/lab/tgt/tgttest"
)

// madeUp returns a fake kernel tree with NVMe namespaces, of which the third is mounted.
func madeUp(t *testing.T, namespaces int) kernel.Tree {
	root := t.TempDir()
	files := map[string]string{"proc/self/mountinfo": "30 1 259:3 / /srv rw - xfs /dev/nvme0n3 rw\n"}
	links := map[string]string{}
	for n := 1; n <= namespaces; n++ {
		name := fmt.Sprint("nvme0n", n)
		files["dev/"+name] = ""
		for attribute, text := range map[string]string{
			"nsid": fmt.Sprint(n), "dev": fmt.Sprint("259:", n), "wwid": fmt.Sprint("uuid.", n), "device/transport": "tcp",
		} {
			files["sys/class/block/"+name+"/"+attribute] = text
		}
		links[fmt.Sprint("dev/disk/by-id/nvme-uuid.", n)] = "dev/" + name
	}
	return fill(t, root, files, links)
}

// fill creates files with their texts, and links with their targets, below root.
func fill(t *testing.T, root string, files, links map[string]string) kernel.Tree {
	var err error
	for name, to := range links {
		err = errors.Join(err, os.MkdirAll(filepath.Dir(root+"/"+name), 0o700), os.Symlink(root+"/"+to, root+"/"+name))
	}
	for name, text := range files {
		err = errors.Join(err, os.MkdirAll(filepath.Dir(root+"/"+name), 0o700), os.WriteFile(root+"/"+name, []byte(text), 0o600))
	}
	if err != nil {
		t.Fatal(err)
	}
	return kernel.Tree(root)
}

// TestLUNsOfTheKernel checks the reported use of the kernel's LUNs: 1 is free, 2 is the cluster's, 3 is
// mounted, 4 is reserved, 5 is also reachable through a target, and 6 has been replaced by another LUN.
func TestLUNsOfTheKernel(t *testing.T) {
	used := func(id string) string { return map[string]string{"uuid.2": "the witness"}[id] }
	s, err := Open(Options{StateDir: t.TempDir(), Kernel: madeUp(t, 6), Used: used, Log: zap.NewNop()})
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	var mu sync.Mutex
	var opened []string
	s.fakeOpen = func(ctx context.Context, url, _ string) (disk.LUN, error) {
		_, id, _ := strings.Cut(url, "nvme-")
		mu.Lock()
		defer mu.Unlock()
		opened = append(opened, id)
		m := disk.NewMemory(1<<20, 512)
		m.SetInfo(func(i *disk.Info) { i.URL, i.ID = url, strings.Replace(id, "6", "7", 1) })
		if id == "uuid.4" {
			return retried(func() (disk.LUN, error) {
				return m, m.Reserve(ctx, disk.ReserveOut{Action: disk.RegisterIgnore, ServiceKey: 1})
			})
		}
		return m, nil
	}
	list := s.withKernel(t.Context(), []Target{{IQN: "iqn.a", LUNs: []LUN{{ID: "uuid.5"}}}}, true)
	var got []string
	for _, l := range list[1].LUNs {
		got = append(got, l.ID+": "+l.Holds)
	}
	if want := []string{"uuid.1: ", "uuid.2: the witness", "uuid.4: " + Reserved}; !slices.Equal(got, want) {
		t.Errorf("offered: %q, want %q", got, want)
	}
	if w := list[1].Withheld; len(w) != 3 || !strings.Contains(w[0], "disk add /dev/disk/by-id/nvme-uuid.5") ||
		!strings.Contains(w[1], "nvme0n3 is mounted at /srv") || !strings.Contains(w[2], `now the LUN "uuid.7"`) {
		t.Errorf("Withheld = %q, want uuid.5, the mounted nvme0n3 and the device that is now uuid.7", w)
	}
	slices.Sort(opened)
	if !slices.Equal(opened, []string{"uuid.1", "uuid.4", "uuid.6"}) {
		t.Errorf("opened LUNs = %q, want uuid.1, uuid.4 and uuid.6", opened)
	}
	if url, err := s.Find(t.Context(), "uuid.1"); err != nil || url != "/dev/disk/by-id/nvme-uuid.1" {
		t.Errorf("Find(uuid.1) = %s, %v; want its /dev/disk/by-id name", url, err)
	}
	if url, err := s.Find(t.Context(), "uuid.3"); !errors.Is(err, ErrNotFound) {
		t.Errorf("Find of the mounted uuid.3 = %s, %v; want ErrNotFound", url, err)
	}
}

// TestHungProcessHidesNoEmptyLUN has a process whose name cannot be read. The second LUN has data.
func TestHungProcessHidesNoEmptyLUN(t *testing.T) {
	t.Parallel()
	tree := madeUp(t, 2)
	hangs := string(tree) + "/proc/0/comm"
	if err := errors.Join(os.Mkdir(filepath.Dir(hangs), 0o700), syscall.Mkfifo(hangs, 0o600)); err != nil {
		t.Fatal(err)
	}
	defer os.WriteFile(hangs, nil, 0o600) // this ends the read
	s := openSan(t, t.TempDir())
	s.opt.Kernel = tree
	s.opt.Holds = func(_ context.Context, d disk.Device) (string, error) {
		return map[string]string{"uuid.2": "swap space"}[d.Info().ID], nil
	}
	s.fakeOpen = func(_ context.Context, url, _ string) (disk.LUN, error) {
		m := disk.NewMemory(1<<20, 512)
		m.SetInfo(func(i *disk.Info) { _, i.ID, _ = strings.Cut(url, "nvme-") })
		return m, nil
	}
	const refusal = "it contains swap space, and process 0 hangs"
	var wg sync.WaitGroup // each call waits for the process
	wg.Go(func() {
		list, err := s.List(t.Context())
		if err != nil || len(list) != 1 || len(list[0].LUNs) != 1 || list[0].LUNs[0].ID != "uuid.1" ||
			!strings.Contains(fmt.Sprint(list[0].Withheld), refusal) {
			t.Errorf("List = %+v, %v; want uuid.1, and uuid.2 withheld with %q", list, err, refusal)
		}
	})
	wg.Go(func() {
		if !s.HasKernelLUNs(t.Context()) {
			t.Error("HasKernelLUNs = false, want true")
		}
	})
	for n, want := range map[string]string{"1": "<nil>", "2": refusal} {
		wg.Go(func() {
			if _, err := s.Device(t.Context(), "/dev/disk/by-id/nvme-uuid."+n); !strings.Contains(fmt.Sprint(err), want) {
				t.Errorf("Device(uuid.%s) = %v, want %s", n, err, want)
			}
		})
	}
	wg.Wait()
}

// withMultipath returns a fake kernel tree with a dm-multipath device that has two paths to a LUN.
func withMultipath(t *testing.T, id string) kernel.Tree {
	kind, text, _ := strings.Cut(id, ".")
	designator := "\x02\x01\x00" + string(rune(len(text))) + text // T10 vendor
	if kind == "naa" {
		naa, _ := hex.DecodeString(text)
		designator = "\x01\x03\x00" + string(rune(len(naa))) + string(naa)
	}
	files := map[string]string{"dev/dm-0": "", "sys/class/block/dm-0/dev": "254:0", "sys/class/block/dm-0/dm/uuid": "mpath-1"}
	links := map[string]string{"dev/disk/by-id/wwn-1": "dev/dm-0"}
	for n, name := range []string{"sda", "sdb"} {
		unit := fmt.Sprintf("sys/devices/host1/session%d/target1", n)
		files["sys/class/block/dm-0/slaves/"+name], files["sys/class/block/"+name+"/holders/dm-0"] = "", ""
		files[unit+"/type"], files[unit+"/vpd_pg83"] = "0", "\x00\x83\x00"+string(rune(len(designator)))+designator
		links["sys/class/block/"+name+"/device"] = unit
	}
	return fill(t, t.TempDir(), files, links)
}

// TestMultipathDeviceIsNotPassedOver checks that the kernel's device of a LUN is offered if iSCSI has one path that
// works, and is named otherwise.
func TestMultipathDeviceIsNotPassedOver(t *testing.T) {
	skip.IfShort(t)
	var second string
	_, portal := startTarget(t, tgttest.SecondPortal(t, &second))
	s := openSan(t, t.TempDir())
	targets, err := s.Login(t.Context(), portal, "", iscsi.CHAP{})
	if err != nil {
		t.Fatal(err)
	}
	broken := tgttest.NewCable(t, second, 0)
	broken.Break()
	s.opt.Kernel = withMultipath(t, targets[0].LUNs[0].ID)
	for _, c := range []struct {
		portals []string
		offered int
	}{
		{nil, 1},
		{[]string{portal, broken.Portal}, 1},
		{[]string{portal, second}, 0},
	} {
		if err := s.book.Set(testIQN, c.portals...); err != nil {
			t.Fatal(err)
		}
		list := s.list(t.Context(), false)
		if k := list[len(list)-1]; k.IQN != "" || len(k.LUNs) != c.offered || !strings.Contains(fmt.Sprint(k), "/dev/disk/by-id/wwn-1") {
			t.Errorf("with the portals %q the last target is %+v, want the kernel's, with wwn-1 and %d offered LUNs", c.portals, k, c.offered)
		}
	}
}
