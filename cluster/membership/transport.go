package membership

import (
	"errors"
	"fmt"
	"net"
	"time"

	"github.com/hashicorp/memberlist"
)

// multiNetTransport carries gossip over all networks at once. Packets go to every address of a node, because
// memberlist tolerates duplicates, and streams use the first address that connects. memberlist has already
// encrypted the data.
type multiNetTransport struct {
	*memberlist.NetTransport
	addresses func(name string) []string
}

var _ memberlist.NodeAwareTransport = (*multiNetTransport)(nil)

// of returns a node's addresses as host:port. For an unknown name it returns the address that memberlist has.
func (t *multiNetTransport) of(a memberlist.Address) []string {
	if a.Name != "" {
		if list := t.addresses(a.Name); len(list) > 0 {
			return list
		}
	}
	return []string{a.Addr}
}

// WriteToAddress implements memberlist.NodeAwareTransport.
func (t *multiNetTransport) WriteToAddress(b []byte, a memberlist.Address) (sent time.Time, err error) {
	var errs []error
	for _, addr := range t.of(a) {
		at, err := t.NetTransport.WriteToAddress(b, memberlist.Address{Addr: addr})
		if err != nil {
			errs = append(errs, err)
			continue
		}
		if sent.IsZero() {
			sent = at
		}
	}
	if sent.IsZero() {
		return sent, errors.Join(errs...)
	}
	return sent, nil
}

// DialAddressTimeout implements memberlist.NodeAwareTransport.
func (t *multiNetTransport) DialAddressTimeout(a memberlist.Address, timeout time.Duration) (net.Conn, error) {
	type dialled struct {
		conn net.Conn
		err  error
	}
	addrs := t.of(a)
	results := make(chan dialled, len(addrs))
	for _, addr := range addrs {
		go func() {
			conn, err := t.NetTransport.DialAddressTimeout(memberlist.Address{Addr: addr}, timeout)
			results <- dialled{conn, err}
		}()
	}
	var errs []error
	for i := range addrs {
		r := <-results
		if r.err != nil {
			errs = append(errs, r.err)
			continue
		}
		go func() { // the slower ones are not needed
			for range len(addrs) - i - 1 {
				if late := <-results; late.err == nil {
					_ = late.conn.Close()
				}
			}
		}()
		return r.conn, nil
	}
	return nil, fmt.Errorf("reach %s: %w", a.Name, errors.Join(errs...))
}
