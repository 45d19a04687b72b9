package smb

import (
	"context"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"syscall"
	"testing"
	"time"

	"quorate/host/mounts/smbshare"
	"quorate/node/imports/vmimport"
	"quorate/test/kit/estatetest"
	"quorate/test/kit/port"
	"quorate/test/kit/skip"
	"quorate/test/kit/wait"
	"quorate/test/lab/minivm"
)

// listedEnv is the number of VMs that TestListOfASource lists, and portEnv the port of the host's Samba.
const listedEnv, portEnv = "QUORATE_SMB_VMS", "QUORATE_SMB_PORT"

// TestListOfASource lets a VM list a share of this host, and logs the time and the requests that it takes.
func TestListOfASource(t *testing.T) {
	count, err := strconv.Atoi(os.Getenv(listedEnv))
	if err != nil {
		skip.OnRequest(t, "set %s=1000 to list that many VMs over SMB in a QEMU VM; it needs samba", listedEnv)
	}
	if os.Getenv(insideEnv) != "" {
		listSource(t, count)
		return
	}
	ctx, cancel := context.WithTimeout(t.Context(), bootLimit)
	defer cancel()
	kernel, _ := minivm.ForTest(ctx, t)
	var programs minivm.Files
	must(t, programs.Build(ctx, "bin/smb.test", "test", "-c", "-vet=off", "."))
	variables := fmt.Sprintf("%s=1 %s=%d %s=%s", insideEnv, listedEnv, count, portEnv, serveSource(t, count))
	kernel.Run(ctx, t, memoryMiB, minivm.Initrd{
		Modules: append([]string{"virtio_pci", "virtio_net", "aesni_intel"}, modules...),
		Files:   programs.All,
		Script: "ip link set eth0 up; ip addr add 10.0.2.15/24 dev eth0; " +
			variables + " /bin/smb.test -test.v -test.run '^TestListOfASource$'; echo " + minivm.Ended + " $?",
	}, "-nic", "user,model=virtio-net-pci")
}

// serveSource returns the port of a Samba with this many VMs.
func serveSource(t *testing.T, count int) string {
	dir, number := t.TempDir(), strconv.Itoa(port.Reserve(t))
	empty := make([]byte, 1<<20)
	for i := range count {
		estatetest.VM{Number: i, Disk: empty}.Write(t, filepath.Join(dir, "vms"))
	}
	command := estatetest.SambaCommand(dir, anna.Password, "interfaces = 127.0.0.1", "bind interfaces only = yes", "smb ports = "+number)
	samba := exec.Command(command[0], command[1:]...)
	samba.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	must(t, samba.Start())
	t.Cleanup(func() { _, _ = syscall.Kill(-samba.Process.Pid, syscall.SIGKILL), samba.Wait() })
	must(t, wait.Poll(t.Context(), slowLimit, func() error {
		conn, err := net.Dial("tcp", "127.0.0.1:"+number)
		if err != nil {
			return err
		}
		return conn.Close()
	}))
	return number
}

func listSource(t *testing.T, count int) {
	folder := newMountPoint(t)
	host := parse(t, "smb://10.0.2.2:"+os.Getenv(portEnv)+"/VMs") // QEMU's address for the host's loopback
	must(t, host.MountReadOnly(t.Context(), folder, smbshare.Login{User: "root", Password: anna.Password}))
	began := time.Now()
	contents, err := vmimport.Scan(t.Context(), folder, nil)
	took := time.Since(began)
	must(t, err)
	if len(contents.VMs) != count {
		t.Errorf("%d VMs are listed, want %d; remarks: %v", len(contents.VMs), count, contents.Remarks)
	}
	for _, found := range contents.VMs {
		if !found.Refusal.IsZero() {
			t.Fatalf("%s is refused: %s", found.ID(), found.Refusal)
		}
	}
	statistics, err := os.ReadFile("/proc/fs/cifs/Stats")
	must(t, err)
	requests := regexp.MustCompile(`(SMBs|Bytes read|Creates|Reads|QueryDirectories|QueryInfos): \d+`).FindAll(statistics, -1)
	t.Logf("%d VMs were listed in %v: %s", count, took.Round(time.Second/10), requests)
}
