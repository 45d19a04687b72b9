package sshdir

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/url"
	"os"
	"os/exec"
	"slices"
	"strings"
	"time"

	"golang.org/x/crypto/ssh"
	"golang.org/x/sys/unix"
)

const (
	// aliveInterval is how often the server is asked for a response, and silenceLimit how long it may take.
	aliveInterval = 10 * time.Second
	silenceLimit  = 30 * time.Second
)

// ErrRefused means that the server has refused the credentials. Repeating them may lock the account.
var ErrRefused = errors.New("its server refused the login")

// Login has the credentials for a server.
type Login struct {
	User string
	// Password is the passphrase of Key, if there is a key.
	Password, Key string
	// Fingerprint is that of the key which the server must have, as in SHA256:... If it is empty, MountAs sets it.
	Fingerprint string
}

func (l *Login) methods() ([]ssh.AuthMethod, error) {
	if l.Key == "" {
		// ESXi asks for the password only by keyboard-interactive authentication (RFC 4256).
		answer := func(_, _ string, questions []string, _ []bool) ([]string, error) {
			return slices.Repeat([]string{l.Password}, len(questions)), nil
		}
		return []ssh.AuthMethod{ssh.Password(l.Password), ssh.KeyboardInteractive(answer)}, nil
	}
	signer, err := ssh.ParsePrivateKey([]byte(l.Key))
	if _, encrypted := errors.AsType[*ssh.PassphraseMissingError](err); encrypted && l.Password != "" {
		signer, err = ssh.ParsePrivateKeyWithPassphrase([]byte(l.Key), []byte(l.Password))
	}
	if err != nil {
		return nil, fmt.Errorf("the private key cannot be read: give it in OpenSSH's format, with its passphrase as the password: %w", err)
	}
	return []ssh.AuthMethod{ssh.PublicKeys(signer)}, nil
}

// handshake checks the server's key, and only then sends the credentials.
func (l *Login) handshake(conn net.Conn, methods []ssh.AuthMethod) (*ssh.Client, error) {
	trusted := false
	config := &ssh.ClientConfig{User: l.User, Auth: methods, HostKeyCallback: func(_ string, _ net.Addr, key ssh.PublicKey) error {
		got := ssh.FingerprintSHA256(key)
		if l.Fingerprint == "" {
			l.Fingerprint = got
		}
		if got != l.Fingerprint {
			return fmt.Errorf("the %s key of its server has the fingerprint %s, not %s: if that is the right server, give its fingerprint",
				key.Type(), got, l.Fingerprint)
		}
		trusted = true
		return nil
	}}
	client, channels, requests, err := ssh.NewClientConn(conn, conn.RemoteAddr().String(), config)
	_, interrupted := errors.AsType[net.Error](err)
	switch {
	case err == nil:
		return ssh.NewClient(client, channels, requests), nil
	case trusted && !interrupted && !errors.Is(err, io.EOF):
		return nil, fmt.Errorf("%w of %s: check the user name, and the password or the key", ErrRefused, l.User)
	}
	return nil, cmp.Or(errors.Unwrap(err), err)
}

// MountAs mounts the directory of a URL on folder. Symlinks stay links, so that the caller can keep them inside the directory.
func MountAs(ctx context.Context, from, folder string, login *Login) (_ *Dir, err error) {
	u, err := url.Parse(from)
	if err != nil {
		return nil, err
	}
	methods, err := login.methods()
	if err != nil {
		return nil, err
	}
	conn, err := new(net.Dialer).DialContext(ctx, "tcp", net.JoinHostPort(u.Hostname(), cmp.Or(u.Port(), "22")))
	if err != nil {
		return nil, fmt.Errorf("cannot reach its server: check the name, the firewall and that SSH is turned on: %w", err)
	}
	keep := context.AfterFunc(ctx, func() { conn.Close() })
	defer func() {
		keep()
		if err != nil {
			conn.Close()
		}
	}()
	client, err := login.handshake(conn, methods)
	if err != nil {
		return nil, err
	}
	sftp, err := openSFTP(client)
	if err != nil {
		return nil, err
	}
	defer sftp.Close()
	r := &Dir{Path: folder, url: strings.TrimSuffix(from, "/"), ended: make(chan struct{})}
	// With "passive", sshfs speaks SFTP on its standard input and output (sshfs(1)). The final dot makes the server resolve a
	// directory that is itself a link, as the datastores of ESXi are.
	r.sshfs = exec.Command("sshfs", "-f", "-o", "ro,passive,nodev,nosuid,noexec", "source:"+u.Path+"/.", folder)
	r.sshfs.Stdin, r.sshfs.Stdout, r.sshfs.Stderr = sftp, sftp, &r.said
	if err := r.start(ctx); err != nil {
		return nil, err
	}
	go keepAlive(client, r.ended)
	return r, nil
}

// openSFTP returns a socket that is connected to the server's SFTP subsystem (RFC 4254, 6.5).
func openSFTP(client *ssh.Client) (*os.File, error) {
	channel, requests, err := client.OpenChannel("session", nil)
	if err != nil {
		return nil, err
	}
	go ssh.DiscardRequests(requests)
	if offered, err := channel.SendRequest("subsystem", true, ssh.Marshal(struct{ Name string }{"sftp"})); !offered {
		return nil, errors.Join(errors.New("its server does not offer SFTP: switch that on"), err)
	}
	pair, err := unix.Socketpair(unix.AF_UNIX, unix.SOCK_STREAM|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		return nil, os.NewSyscallError("socketpair", err)
	}
	_ = unix.SetNonblock(pair[0], true) // so that Close ends a Read; it cannot fail for a new socket
	ours := os.NewFile(uintptr(pair[0]), "sftp")
	relay := func(to io.WriteCloser, from io.Reader) {
		_, _ = io.Copy(to, from) // sshfs reports a lost connection to its readers
		to.Close()
	}
	go relay(ours, channel)
	go relay(channel, ours)
	return os.NewFile(uintptr(pair[1]), "sftp"), nil
}

// keepAlive closes the connection when sshfs has ended, or when the server is silent. That fails the reads which wait for it.
func keepAlive(client *ssh.Client, ended <-chan struct{}) {
	defer client.Close()
	for {
		select {
		case <-ended:
			return
		case <-time.After(aliveInterval):
		}
		silence := time.AfterFunc(silenceLimit, func() { _ = client.Close() })
		_, _, err := client.SendRequest("keepalive@openssh.com", true, nil)
		silence.Stop()
		if err != nil {
			return
		}
	}
}
