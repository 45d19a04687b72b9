package smb

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"quorate/test/browser"
	"quorate/test/kit/port"
	"quorate/test/kit/skip"
	"quorate/test/kit/wait"
	"quorate/test/lab/minivm"
)

const (
	ownerPassword = "a long Secret of 1 owner"
	// statusMarker precedes the result of each command on the VM's serial port.
	statusMarker = "command-ended: "
	// nodeScript starts an NFS server and the daemons of a node.
	nodeScript = `ip link set lo up; ip link set eth0 up; ip address add 10.0.2.15/24 dev eth0; hostname s1; stty -echo
mkdir -p /export /var/lib/nfs /etc/quorate /run; touch /var/lib/nfs/etab /var/lib/nfs/rmtab /etc/exports
mount -t tmpfs export /export; mkdir /export/points; mount -t nfsd nfsd /proc/fs/nfsd
exportfs -o rw,fsid=0,no_root_squash,insecure 127.0.0.1:/export; rpc.mountd -N 3
echo -3 +4 >/proc/fs/nfsd/versions; echo 10 >/proc/fs/nfsd/nfsv4gracetime; echo 4 >/proc/fs/nfsd/threads
echo 'profile: wan' >/etc/quorate/clusterd.yaml
noded >/tmp/noded.log 2>&1 &
clusterd >/tmp/clusterd.log 2>&1 &
` + insideEnv + `=1 /bin/smb.test -test.run TestChoreBackupTargets -test.timeout 0
`
)

// serveCommands runs in the VM. It starts Samba, and executes the lines that arrive on the serial port.
func serveCommands(t *testing.T) {
	samba := newServer(t)
	fmt.Println(statusMarker + "<nil>")
	for lines := bufio.NewScanner(os.Stdin); lines.Scan(); {
		var out []byte
		var err error
		if password, found := strings.CutPrefix(lines.Text(), "password "); found {
			samba.setPassword(t, anna.User, password)
			samba.restart(t)
		} else {
			out, err = exec.Command("/bin/busybox", "sh", "-c", lines.Text()).CombinedOutput()
		}
		fmt.Printf("%s\n%s%v\n", out, statusMarker, err)
	}
}

// nodeVM is a VM with a node and its file servers. Only the port of the console connects it with the host.
type nodeVM struct {
	console string
	in      io.Writer
	out     *bufio.Scanner
}

func bootNode(ctx context.Context, t *testing.T) *nodeVM {
	kernel, cache := minivm.ForTest(ctx, t)
	root := filepath.Join(cache, "nfs-server")
	must(t, minivm.UnpackPrograms(ctx, root, "nfs-kernel-server"))
	m := minivm.Files{Roots: []string{root}, All: files(ctx, t)}
	for _, program := range []string{"exportfs", "rpc.mountd"} {
		must(t, m.Put("bin/"+program, filepath.Join(root, "usr/sbin", program)))
	}
	must(t, m.Put("etc/netconfig", filepath.Join(root, "etc/netconfig")))
	for _, program := range []string{"clusterd", "noded", "clusterctl"} {
		must(t, m.Build(ctx, "bin/"+program, "build", "quorate/cmd/"+program))
	}
	initrd := filepath.Join(t.TempDir(), "initrd")
	needed := append([]string{"virtio_pci", "virtio_net", "fuse", "nfsd", "nfsv4"}, modules...)
	must(t, kernel.Write(initrd, minivm.Initrd{Modules: needed, Files: m.All, Script: nodeScript}))

	address := fmt.Sprint("127.0.0.1:", port.Reserve(t))
	args := append(kernel.Args(initrd, 2*memoryMiB), "-nic", "user,model=virtio-net-pci,restrict=on,ipv6=off,hostfwd=tcp:"+address+"-:7443")
	qemu := exec.CommandContext(ctx, "qemu-system-x86_64", args...)
	qemu.Stderr = t.Output()
	in, err := qemu.StdinPipe()
	must(t, err)
	out, err := qemu.StdoutPipe()
	must(t, err)
	must(t, qemu.Start())
	t.Cleanup(func() { _ = qemu.Wait() })
	vm := &nodeVM{"https://" + address, in, bufio.NewScanner(out)}
	must(t, vm.result())
	return vm
}

func (vm *nodeVM) run(command string) error {
	fmt.Fprintln(vm.in, command)
	if err := vm.result(); err != nil {
		return fmt.Errorf("%s: %w", command, err)
	}
	return nil
}

func (vm *nodeVM) result() error {
	var output strings.Builder
	for vm.out.Scan() {
		fmt.Fprintln(&output, vm.out.Text())
		if _, status, ended := strings.Cut(vm.out.Text(), statusMarker); strings.HasPrefix(status, "<nil>") {
			return nil
		} else if ended {
			break
		}
	}
	return fmt.Errorf("failed in the VM:\n%s", &output)
}

func TestChoreBackupTargets(t *testing.T) {
	if os.Getenv(insideEnv) != "" {
		serveCommands(t)
		return
	}
	skip.UnlessChores(t)
	ctx, cancel := context.WithTimeout(t.Context(), bootLimit)
	defer cancel()
	vm := bootNode(ctx, t)
	await := func(command string) {
		t.Helper()
		must(t, wait.PollSparingly(ctx, slowLimit, func() error { return vm.run(command) }))
	}
	await("tail /tmp/clusterd.log /tmp/noded.log; clusterctl node show")
	must(t, vm.run("clusterctl create --name chores --node 10.0.2.15"))
	must(t, vm.run("echo "+ownerPassword+" | clusterctl user add olga --role owner --password-file -"))
	o := browser.Start(t, browser.Options{Hosts: []string{"127.0.0.1"}}).SignInOwner(vm.console, "olga", ownerPassword)
	add := func(place, user, password, result string) {
		o.Begin("/backups", "Add a backup target", "Place", place, "Account", user)
		o.Confirm(result, "Password of the share", password)
	}
	add(`\\nas\backups`, anna.User, "mistyped", "check the user name and the password")
	add(`\\nas\backups`, anna.User, anna.Password, "Every node reaches backups")
	add("nfs://nas/other", "", "", "does not export")
	add("nfs://nas/points", "", "", "Every node reaches points")
	must(t, vm.run("ls "+exportDir+"/quorate-backups.json /export/points/quorate-backups.json"))

	const changed = "second,Secret2"
	must(t, vm.run("password "+changed))
	await("clusterctl backup target list -o json | grep 'the password'")
	o.Begin("/backups", "Account…")
	o.Confirm("was not changed", "Password of the share", "mistyped")
	o.Begin("/backups", "Account…")
	o.Confirm("The settings were changed", "Password of the share", changed)
	await(`clusterctl backup target list -o json >/tmp/targets && ! grep '"fault": *"[^"]' /tmp/targets`)
}
