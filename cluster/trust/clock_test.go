package trust

import (
	"crypto/tls"
	"errors"
	"testing"
	"testing/synctest"
	"time"
)

// TestTrustDoesNotDependOnTheDate makes the certificates by the clock of a bubble, which begins in 2000, and uses them today.
func TestTrustDoesNotDependOnTheDate(t *testing.T) {
	const year = 365 * 24 * time.Hour
	for name, after2000 := range map[string]time.Duration{"expired": 0, "not valid yet": 200 * year} {
		t.Run(name, func(outer *testing.T) {
			var first, second *Identity
			var user tls.Certificate
			dirs := []string{outer.TempDir(), outer.TempDir()}
			synctest.Test(outer, func(t *testing.T) {
				<-time.After(after2000)
				a, err := NewAuthority("c1")
				if err != nil {
					t.Fatal(err)
				}
				first = joinedIn(t, dirs[0], a, "c1", "s1", 1)
				second = joinedIn(t, dirs[1], a, "c1", "s2", 2)
				cert, key, err := a.SignAdmin("c1", "anna")
				if err == nil {
					user, err = tls.X509KeyPair(cert, key)
				}
				if err != nil {
					t.Fatal(err)
				}
			})
			if _, err := Load(first.dir); err != nil {
				outer.Errorf("the node does not start: %v", err)
			}
			if err := errors.Join(handshake(first.ServerTLS("raft"), second.ClientTLS(1, "raft"))); err != nil {
				outer.Errorf("the nodes do not connect: %v", err)
			}
			client := &tls.Config{Certificates: []tls.Certificate{user}, NextProtos: []string{"h2"}, InsecureSkipVerify: true}
			if err := errors.Join(handshake(first.APIServerTLS([]string{"h2"}), client)); err != nil {
				outer.Errorf("the user does not reach the API, which could say what is wrong: %v", err)
			}
		})
	}
}
