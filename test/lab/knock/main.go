// Command knock connects to a node's port, anonymously or with an identity's certificate, and reports whether
// the connection is accepted. The tests run it on lab servers and inside the cluster's VMs:
//
//	knock ADDRESS PROTOCOL [IDENTITY]
//	knock -refused ADDRESS PROTOCOL [ADDRESS PROTOCOL]...
//
// The first form exits with 0 if the connection is accepted, 1 if it is refused, and 2 if nothing listens.
// The second form exits with 0 if every connection is refused.
package main

import (
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"os"
	"time"

	"quorate/cluster/trust"
)

// patience is how long a server must stay silent for the connection to be considered accepted.
const patience = 2 * time.Second

const (
	letIn = iota
	refused
	nobody
)

func main() {
	args := os.Args[1:]
	if len(args) > 1 && args[0] == "-refused" {
		for args = args[1:]; len(args) > 1; args = args[2:] {
			if end, err := knock(args[:2]); end != refused {
				fmt.Println(args[0], args[1], "does not refuse it", err)
				os.Exit(1)
			}
		}
		return
	}
	if len(args) < 2 {
		fmt.Println("say what to connect to, and by which protocol")
		os.Exit(nobody)
	}
	end, err := knock(args)
	if err != nil {
		fmt.Println(err)
	}
	os.Exit(end)
}

func knock(args []string) (int, error) {
	conf := trust.PinnedTLS("", args[1])
	if len(args) > 2 {
		id, err := trust.Load(args[2])
		if err != nil {
			return nobody, err
		}
		conf = id.ClientTLS(0, args[1])
	}
	raw, err := net.DialTimeout("tcp", args[0], patience)
	if err != nil {
		return nobody, err
	}
	conn := tls.Client(raw, conf)
	defer conn.Close()
	// In TLS 1.3 a server checks the client's certificate after the client has finished its handshake (RFC
	// 8446, section 2), so a rejection only appears at the client's first read.
	_ = conn.SetDeadline(time.Now().Add(2 * patience))
	if err := conn.Handshake(); err != nil {
		return refused, err
	}
	_ = conn.SetReadDeadline(time.Now().Add(patience))
	if _, err := conn.Read(make([]byte, 1)); err != nil && !errors.Is(err, os.ErrDeadlineExceeded) {
		return refused, err
	}
	return letIn, nil
}
