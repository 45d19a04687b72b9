package address

import (
	"context"
	"errors"
	"fmt"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"
)

// ErrMissed means that Watch ended and that changes may have been missed.
var ErrMissed = errors.New("the kernel's notifications about the network ended")

// Watch calls changed whenever an address or an interface of this node has changed; up reports whether an
// interface has started to carry traffic. It returns when ctx ends, or with ErrMissed. After that error, the
// caller checks everything itself and calls Watch again.
func Watch(ctx context.Context, changed func(up bool)) error {
	done := make(chan struct{})
	addresses, links := make(chan netlink.AddrUpdate), make(chan netlink.LinkUpdate)
	err := netlink.AddrSubscribe(addresses, done)
	if err != nil {
		close(done)
		return fmt.Errorf("watch this node's addresses: %w", err)
	}
	err = netlink.LinkSubscribe(links, done)
	if err != nil {
		close(done)
		drain(addresses)
		return fmt.Errorf("watch this node's interfaces: %w", err)
	}
	defer func() {
		close(done) // closes the sockets: the senders end once their buffers are read
		drain(addresses)
		drain(links)
	}()
	carries := map[int]bool{}
	all, err := dump(netlink.LinkList)
	if err != nil {
		return fmt.Errorf("list network interfaces: %w", err)
	}
	for _, l := range all {
		carries[l.Attrs().Index] = l.Attrs().RawFlags&unix.IFF_RUNNING != 0
	}
	for {
		select {
		case <-ctx.Done():
			return ctx.Err()
		case _, more := <-addresses:
			if !more {
				return ErrMissed
			}
			changed(false)
		case l, more := <-links:
			if !more {
				return ErrMissed
			}
			index, now := int(l.Index), l.Header.Type == unix.RTM_NEWLINK && l.Flags&unix.IFF_RUNNING != 0
			was := carries[index]
			carries[index] = now
			if l.Header.Type == unix.RTM_DELLINK {
				delete(carries, index)
			}
			changed(now && !was)
		}
	}
}

// drain reads a channel to its end, so that its sender is not blocked.
func drain[T any](c <-chan T) {
	go func() {
		for range c { //nolint:revive // nothing is done with what comes
		}
	}()
}
