package san

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	"go.uber.org/zap"

	"quorate/disk"
	"quorate/disk/kernel"
)

// madeUp returns a fake kernel tree with NVMe namespaces, of which the third is mounted.
func madeUp(t *testing.T, namespaces int) kernel.Tree {
	root := t.TempDir()
	files := map[string]string{"proc/self/mountinfo": "30 1 259:3 / /srv rw - xfs /dev/nvme0n3 rw\n"}
	err := os.MkdirAll(root+"/dev/disk/by-id", 0o700)
	for n := 1; n <= namespaces; n++ {
		name := fmt.Sprint("nvme0n", n)
		files["dev/"+name] = ""
		for attribute, text := range map[string]string{
			"nsid": fmt.Sprint(n), "dev": fmt.Sprint("259:", n), "wwid": fmt.Sprint("uuid.", n), "device/transport": "tcp",
		} {
			files["sys/class/block/"+name+"/"+attribute] = text
		}
		err = errors.Join(err, os.Symlink("../../"+name, fmt.Sprint(root, "/dev/disk/by-id/nvme-uuid.", n)))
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
	list := s.withKernel(t.Context(), []Target{{IQN: "iqn.a", LUNs: []LUN{{Info: disk.Info{ID: "uuid.5"}}}}}, true)
	var got []string
	for _, l := range list[1].LUNs {
		got = append(got, l.ID+": "+l.Holds)
	}
	if want := []string{"uuid.1: ", "uuid.2: the witness", "uuid.4: " + Reserved}; !slices.Equal(got, want) {
		t.Errorf("offered: %q, want %q", got, want)
	}
	if w := list[1].Withheld; len(w) != 2 || !strings.Contains(w[0], "nvme0n3 is mounted at /srv") ||
		!strings.Contains(w[1], `now the LUN "uuid.7"`) {
		t.Errorf("Withheld = %q, want the mounted nvme0n3 and the device that is now uuid.7", w)
	}
	if slices.Sort(opened); !slices.Equal(opened, []string{"uuid.1", "uuid.4", "uuid.6"}) {
		t.Errorf("opened LUNs = %q, want uuid.1, uuid.4 and uuid.6", opened)
	}
	if url, err := s.Find(t.Context(), "uuid.1"); err != nil || url != "/dev/disk/by-id/nvme-uuid.1" {
		t.Errorf("Find(uuid.1) = %s, %v; want its /dev/disk/by-id name", url, err)
	}
	if url, err := s.Find(t.Context(), "uuid.3"); !errors.Is(err, ErrNotFound) {
		t.Errorf("Find of the mounted uuid.3 = %s, %v; want ErrNotFound", url, err)
	}
}
