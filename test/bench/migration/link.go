package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"syscall"

	"github.com/vishvananda/netlink"
)

// within re-executes this program in a private network namespace whose loopback is limited to the given bits
// per second; 0 means no limit.
func within(ctx context.Context, bits uint64) error {
	self, err := os.Executable()
	if err != nil {
		return err
	}
	cmd := exec.CommandContext(ctx, self, append(os.Args[1:], fmt.Sprintf("-inside=%d", bits))...)
	cmd.Stdout, cmd.Stderr = os.Stdout, os.Stderr
	cmd.SysProcAttr = &syscall.SysProcAttr{Cloneflags: syscall.CLONE_NEWNET, Pdeathsig: syscall.SIGTERM}
	cmd.Cancel = func() error { return cmd.Process.Signal(syscall.SIGTERM) } // lets the process clean up
	return cmd.Run()
}

// raise sets up the namespace's loopback.
func raise(bits uint64) error {
	lo, err := netlink.LinkByName("lo")
	if err != nil {
		return err
	}
	if err := netlink.LinkSetUp(lo); err != nil || bits == 0 {
		return err
	}
	const burst = 1 << 20
	tbf := &netlink.Tbf{
		LinkIndex: lo.Attrs().Index, Handle: netlink.MakeHandle(1, 0), Parent: netlink.HANDLE_ROOT,
		Rate: bits / 8, Buffer: netlink.Xmittime(bits/8, burst), Limit: 8 << 20,
	}
	if err := netlink.QdiscAdd(tbf); err != nil {
		return errors.Join(errors.New("cannot limit the link's bandwidth with tbf"), err)
	}
	return nil
}
