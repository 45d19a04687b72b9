package port

import (
	"fmt"
	"net"
	"testing"
)

func TestReservedPortIsNotGivenOutTwice(t *testing.T) {
	port := Reserve(t)
	if second, err := reserve(port); err == nil {
		second.Close()
		t.Errorf("a second reservation of port %d succeeded, want an error", port)
	}
	udp, err := net.ListenPacket("udp", fmt.Sprint("127.0.0.1:", port))
	if err != nil {
		t.Fatal(err)
	}
	defer udp.Close()
	if checkUnused(fmt.Sprint(":", port)) == nil {
		t.Errorf("checkUnused of port %d with a UDP socket = nil, want an error", port)
	}
}
