// Package membership implements gossip between nodes (hashicorp/memberlist). It tracks which nodes are
// reachable, over all cluster networks at once, encrypted with the cluster's key.
//
// It is called by node/clusterd, which reports its view next to raft's. It makes no decisions: gossip takes
// five seconds or more to detect a failure, and can miss a fast restart. It is a second opinion that
// distinguishes a dead node from a cut cable.
package membership

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"log"
	"maps"
	"net"
	"strconv"
	"sync"
	"time"

	"github.com/hashicorp/memberlist"
	"go.uber.org/zap"
)

// leaveTimeout bounds how long a leave may take.
const leaveTimeout = 2 * time.Second

// keyOverlap is how long the old key stays valid after a change. A node gets a new key within a second, and
// is suspected only after a longer silence.
const keyOverlap = 10 * time.Second

// Options configures gossip.
type Options struct {
	// Name is this node's name, unique in the cluster.
	Name string
	// Advertise is the address by which the others know this node. It listens
	// on all, Port for both UDP and TCP.
	Advertise string
	Port      int
	// Key is 32 bytes (AES-256).
	Key []byte
	// Addresses returns a node's host:port on each network. It is called from memberlist's goroutines.
	Addresses func(name string) []string
	// Admit rejects nodes that are not members; nil admits every node with the key. It is called from
	// memberlist's goroutines.
	Admit func(name string) error
	Log   *zap.Logger
}

// Validate returns all errors in the options.
func (o Options) Validate() error {
	var errs []error
	if o.Name == "" {
		errs = append(errs, errors.New("gossip: no name"))
	}
	if net.ParseIP(o.Advertise) == nil {
		errs = append(errs, fmt.Errorf("gossip: %q is not an address", o.Advertise))
	}
	if o.Port < 1 || o.Port > 65535 {
		errs = append(errs, fmt.Errorf("gossip: %d is not a port", o.Port))
	}
	if o.Addresses == nil {
		errs = append(errs, errors.New("gossip: no function to look up node addresses"))
	}
	if len(o.Key) != 32 {
		errs = append(errs, fmt.Errorf("gossip: the key has %d bytes, want 32: gossip is never in the clear", len(o.Key)))
	}
	return errors.Join(errs...)
}

// State is a node's state according to gossip.
type State string

// The states.
const (
	Alive State = "alive"
	Dead  State = "dead"
	Left  State = "left"
)

// Gossip is this node's gossip instance.
type Gossip struct {
	list *memberlist.Memberlist
	ring *memberlist.Keyring
	once sync.Once
	err  error // of the first Stop

	mu     sync.Mutex
	states map[string]State
	// old is the previous key, which stays valid until forget fires.
	old    []byte
	forget *time.Timer
}

// Start begins to listen; Join makes others known.
func Start(o Options) (*Gossip, error) {
	if err := o.Validate(); err != nil {
		return nil, err
	}
	g := &Gossip{states: map[string]State{}}
	c := memberlist.DefaultLANConfig()
	c.Name = o.Name
	c.BindAddr = bindAll(o.Advertise)
	c.BindPort = o.Port
	c.AdvertiseAddr, c.AdvertisePort = o.Advertise, o.Port
	ring, err := memberlist.NewKeyring(nil, o.Key)
	if err != nil {
		return nil, fmt.Errorf("gossip: %w", err)
	}
	g.ring, c.Keyring = ring, ring
	c.GossipVerifyIncoming, c.GossipVerifyOutgoing = true, true
	c.Events = (*events)(g)
	if o.Admit != nil {
		c.Alive = admission(o.Admit)
	}
	c.Logger = log.New(io.Discard, "", 0)
	if o.Log != nil {
		std, err := zap.NewStdLogAt(o.Log, zap.DebugLevel)
		if err != nil {
			return nil, err
		}
		c.Logger = std
	}
	transport, err := memberlist.NewNetTransport(&memberlist.NetTransportConfig{
		BindAddrs: []string{c.BindAddr}, BindPort: o.Port, Logger: c.Logger,
	})
	if err != nil {
		return nil, fmt.Errorf("gossip: %w", err)
	}
	c.Transport = &multiNetTransport{NetTransport: transport, addresses: o.Addresses}
	list, err := memberlist.Create(c)
	if err != nil {
		_ = transport.Shutdown()
		return nil, fmt.Errorf("gossip on %s: %w", net.JoinHostPort(o.Advertise, strconv.Itoa(o.Port)), err)
	}
	g.list = list
	return g, nil
}

// bindAll is every address of addr's family.
func bindAll(addr string) string {
	if ip := net.ParseIP(addr); ip != nil && ip.To4() == nil {
		return "::"
	}
	return "0.0.0.0"
}

// Join contacts other nodes, given as a map from name to any host:port. One response is enough.
func (g *Gossip) Join(nodes map[string]string) error {
	var specs []string
	for name, addr := range nodes {
		specs = append(specs, name+"/"+addr)
	}
	_, err := g.list.Join(specs)
	return err
}

// pings is the number of ping attempts, because any network may lose a packet.
const pings = 3

// Ping sends a gossip ping over UDP to host:port. The response may arrive at any address of this node.
func (g *Gossip) Ping(ctx context.Context, address string) error {
	to, err := net.ResolveUDPAddr("udp", address)
	if err != nil {
		return err
	}
	for range pings {
		// Without a name, it goes to this address alone (spanning), and every node answers it.
		if _, err = g.list.Ping("", to); err == nil || ctx.Err() != nil {
			return err
		}
	}
	return fmt.Errorf("no answer over UDP from %s: %w", address, err)
}

// States returns the current state of every node that was ever seen.
func (g *Gossip) States() map[string]State {
	g.mu.Lock()
	defer g.mu.Unlock()
	out := map[string]State{}
	maps.Copy(out, g.states)
	return out
}

// SetKey switches to a new encryption key. The previous key is still accepted for keyOverlap, while the other
// nodes get the new one.
func (g *Gossip) SetKey(key []byte) error {
	g.mu.Lock()
	defer g.mu.Unlock()
	before := g.ring.GetPrimaryKey()
	if bytes.Equal(before, key) {
		return nil
	}
	if err := errors.Join(g.ring.AddKey(key), g.ring.UseKey(key)); err != nil {
		return fmt.Errorf("gossip: %w", err)
	}
	g.forgetLocked() // drop the key before the previous one
	g.old = before
	g.forget = time.AfterFunc(keyOverlap, func() {
		g.mu.Lock()
		defer g.mu.Unlock()
		if bytes.Equal(g.old, before) {
			g.forgetLocked()
		}
	})
	return nil
}

func (g *Gossip) forgetLocked() {
	if g.old == nil {
		return
	}
	g.forget.Stop()
	_ = g.ring.RemoveKey(g.old) // fails only for the primary key
	g.old = nil
}

// Stop notifies the other nodes and shuts gossip down.
func (g *Gossip) Stop() error {
	g.once.Do(func() {
		g.err = errors.Join(g.list.Leave(leaveTimeout), g.list.Shutdown())
		g.mu.Lock()
		defer g.mu.Unlock()
		g.forgetLocked()
	})
	return g.err
}

// admission rejects nodes that are not members.
type admission func(name string) error

// NotifyAlive implements memberlist.AliveDelegate.
func (a admission) NotifyAlive(n *memberlist.Node) error { return a(n.Name) }

// events takes memberlist's notices.
type events Gossip

func (e *events) set(n *memberlist.Node, s State) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if n.State == memberlist.StateLeft {
		s = Left
	}
	e.states[n.Name] = s
}

// NotifyJoin implements memberlist.EventDelegate.
func (e *events) NotifyJoin(n *memberlist.Node) { e.set(n, Alive) }

// NotifyLeave implements memberlist.EventDelegate.
func (e *events) NotifyLeave(n *memberlist.Node) { e.set(n, Dead) }

// NotifyUpdate implements memberlist.EventDelegate.
func (e *events) NotifyUpdate(n *memberlist.Node) { e.set(n, Alive) }
