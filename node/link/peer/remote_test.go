package peer

import (
	"net"
	"strings"
	"syscall"
	"testing"
)

// TestServerThatIsNotReached checks that the suggested remedy depends on whether the server's name resolves.
func TestServerThatIsNotReached(t *testing.T) {
	for want, why := range map[string]error{
		"/etc/hosts":                 &net.OpError{Op: "dial", Err: &net.DNSError{Err: "no such host", Name: "S2.lab.local", IsNotFound: true}},
		"is clusterd running there?": &net.OpError{Op: "dial", Err: syscall.ECONNREFUSED},
	} {
		if err := explainDialError(why); !strings.Contains(err.Error(), want) {
			t.Errorf("%v, want %s", err, want)
		}
	}
}
