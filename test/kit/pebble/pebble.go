// Package pebble runs Pebble, the ACME server for tests, on loopback.
package pebble

import (
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"net"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/miekg/dns"

	"quorate/test/kit/skip"
	"quorate/test/kit/wait"
)

const program = "/usr/bin/pebble"

// Start runs a server that asks a port of 127.0.0.1 for the challenges of every name, and refuses the name blocked.test. It returns the
// URL of its directory, and the certificate with which it is verified.
func Start(t *testing.T, challengePort int) (directory, authority string) {
	t.Helper()
	skip.UnlessServer(t, program)
	// The certificate of httptest is valid for 127.0.0.1. The server also reserves a port.
	reserved := httptest.NewTLSServer(nil)
	address := reserved.Listener.Addr().String()
	authority = string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: reserved.Certificate().Raw}))
	key, err := x509.MarshalPKCS8PrivateKey(reserved.TLS.Certificates[0].PrivateKey)
	pair := append([]byte(authority), pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: key})...)
	config := fmt.Appendf(nil, `{"pebble": {"listenAddress": %q, "certificate": "tls.pem", "privateKey": "tls.pem", "httpPort": %d,
		"domainBlocklist": ["blocked.test"]}}`, address, challengePort)
	dir := t.TempDir()
	err = errors.Join(err, os.WriteFile(filepath.Join(dir, "tls.pem"), pair, 0o600), os.WriteFile(filepath.Join(dir, "config"), config, 0o600))
	if err != nil {
		t.Fatal(err)
	}
	server := exec.CommandContext(t.Context(), program, "-config", "config", "-dnsserver", startResolver(t))
	server.Dir = dir
	server.Env = []string{"PEBBLE_VA_NOSLEEP=1", "PEBBLE_AUTHZREUSE=100", "PEBBLE_WFE_NONCEREJECT=10"}
	server.Stderr = t.Output()
	reserved.Close()
	if err := server.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = server.Wait() })
	// Pebble logs its address before it listens, so only a connection shows that it is ready.
	wait.For(t, "Pebble listens", func() bool {
		conn, err := net.Dial("tcp", address)
		return err == nil && conn.Close() == nil
	})
	return "https://" + address + "/dir", authority
}

// startResolver resolves every name to 127.0.0.1, so that Pebble contacts no other host.
func startResolver(t *testing.T) string {
	conn, err := net.ListenPacket("udp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = conn.Close() })
	answer := dns.HandlerFunc(func(w dns.ResponseWriter, query *dns.Msg) {
		reply := new(dns.Msg).SetReply(query)
		if question := query.Question[0]; question.Qtype == dns.TypeA {
			header := dns.RR_Header{Name: question.Name, Rrtype: dns.TypeA, Class: dns.ClassINET}
			reply.Answer = []dns.RR{&dns.A{Hdr: header, A: net.IPv4(127, 0, 0, 1)}}
		}
		_ = w.WriteMsg(reply)
	})
	go func() { _ = dns.ActivateAndServe(nil, conn, answer) }()
	return conn.LocalAddr().String()
}
