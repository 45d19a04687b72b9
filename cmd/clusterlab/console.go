package main

import (
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"syscall"

	"github.com/spf13/cobra"
)

// listenerFD is the descriptor of the first of a process's ExtraFiles.
const listenerFD = 3

// forwardConsole is the background process of `up --console`.
func (a *app) forwardConsole() *cobra.Command {
	return &cobra.Command{
		Use: "forward-console", Hidden: true, Args: args(cobra.NoArgs),
		RunE: func(cmd *cobra.Command, _ []string) error {
			l, err := a.open()
			if err != nil {
				return err
			}
			listener, err := net.FileListener(os.NewFile(listenerFD, "listener"))
			if err != nil {
				return err
			}
			return l.ForwardConsole(cmd.Context(), listener)
		},
	}
}

// offerConsole makes the console of the lab in dir reachable on loopback, and prints how to sign in.
func offerConsole(out io.Writer, dir string) error {
	listener, err := net.ListenTCP("tcp", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1), Port: 7443})
	if errors.Is(err, syscall.EADDRINUSE) {
		listener, err = net.ListenTCP("tcp", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)})
	}
	if err != nil {
		return err
	}
	defer listener.Close()
	file, err := listener.File()
	if err != nil {
		return err
	}
	defer file.Close()
	self, err := os.Executable()
	if err != nil {
		return err
	}
	forwarder := exec.Command(self, "--dir", dir, "forward-console")
	forwarder.ExtraFiles, forwarder.SysProcAttr = []*os.File{file}, &syscall.SysProcAttr{Setsid: true}
	if err := forwarder.Start(); err != nil {
		return err
	}
	fmt.Fprintf(out, `The web console is at https://%[1]s/ (from another computer: ssh -L 7443:%[1]s THIS-HOST).
It shows how to create the cluster. Run those commands in this shell, and then `+"`clusterctl console login`"+` for a code to sign in:
    %[2]s --dir %[3]s exec s1 -- bash
`, listener.Addr(), os.Args[0], dir)
	return forwarder.Process.Release()
}
