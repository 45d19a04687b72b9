// Package lab runs a whole cluster on one host: nodes s1, s2, ..., each with its own processes, mounts, host
// name and networks, a SAN with LUNs, and the networks of a real installation.
//
// cmd/clusterlab, the end-to-end tests, the demo and the benchmarks use it. The product does not depend on
// it.
//
// Every node, the SAN and the switch is a box (test/lab/box). The networks are bridges in the switch's
// namespace, so nothing touches the host's network and several labs can coexist. A node has three interfaces:
// clients (a port of the bridge br0, which has the node's address and which guests join), storage and
// migration. A lab's state is in its directory: lab.json, one directory per box, and the LUNs as sparse
// files.
//
// Caveats: it needs root, and main must call box.MaybeInit first. A power cut disconnects the node before
// killing its processes, so that no peer sees a connection close. The directory is locked while a program
// changes the lab.
package lab

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"golang.org/x/sys/unix"

	"quorate/test/lab/box"
)

// Lab is a running lab, started by this program or another.
type Lab struct {
	o     Options
	state state
}

// state is the data in lab.json besides the options.
type state struct {
	Options Options `json:"options"`
	// Cuts lists the unplugged networks by node. They stay unplugged across a power cut.
	Cuts map[string][]string `json:"cuts"`
	// Programs maps nodes to their binary directories, if those differ from the options.
	Programs map[string]string `json:"programs,omitempty"`
}

// Up starts a lab. On failure it removes everything that it created, except the logs in the lab's directory.
func Up(ctx context.Context, o Options) (*Lab, error) {
	o.EnsureDefaults()
	if err := o.Validate(); err != nil {
		return nil, err
	}
	if err := Missing(o); err != nil {
		return nil, err
	}
	if found, err := box.Find(o.Dir); err != nil || len(found) > 0 {
		return nil, errors.Join(fmt.Errorf("a lab runs in %s already: take it down first", o.Dir), err)
	}
	if err := os.MkdirAll(o.Dir, 0o755); err != nil {
		return nil, err
	}
	unlock, err := lock(o.Dir)
	if err != nil {
		return nil, err
	}
	defer unlock()
	l := &Lab{o: o, state: state{Options: o, Cuts: map[string][]string{}}}
	if err := l.raise(ctx); err != nil {
		return nil, errors.Join(fmt.Errorf("raise the lab in %s: %w", o.Dir, err), killAll(o.Dir))
	}
	return l, nil
}

func (l *Lab) raise(ctx context.Context) error {
	if err := l.save(); err != nil {
		return err
	}
	if err := l.lay(); err != nil {
		return err
	}
	if err := l.startSwitch(ctx); err != nil {
		return err
	}
	if err := l.startSAN(ctx); err != nil {
		return err
	}
	if err := l.startAdmin(ctx); err != nil {
		return err
	}
	for _, n := range l.Nodes() {
		if err := l.boot(ctx, n); err != nil {
			return err
		}
	}
	return nil
}

// Open returns the existing lab in dir.
func Open(dir string) (*Lab, error) {
	b, err := os.ReadFile(filepath.Join(dir, "lab.json"))
	if errors.Is(err, os.ErrNotExist) {
		return nil, fmt.Errorf("there is no lab in %s: raise one with clusterlab up", dir)
	}
	if err != nil {
		return nil, err
	}
	l := &Lab{}
	if err := json.Unmarshal(b, &l.state); err != nil {
		return nil, fmt.Errorf("read %s: %w", filepath.Join(dir, "lab.json"), err)
	}
	l.o = l.state.Options
	l.o.Dir = dir
	if l.state.Cuts == nil {
		l.state.Cuts = map[string][]string{}
	}
	return l, nil
}

func (l *Lab) save() error {
	b, err := json.MarshalIndent(l.state, "", "  ")
	if err != nil {
		return err
	}
	tmp := filepath.Join(l.o.Dir, "lab.json.new")
	if err := os.WriteFile(tmp, b, 0o644); err != nil {
		return err
	}
	return os.Rename(tmp, filepath.Join(l.o.Dir, "lab.json"))
}

// change runs do with the current state, under the directory's lock.
func (l *Lab) change(do func() error) error {
	unlock, err := lock(l.o.Dir)
	if err != nil {
		return err
	}
	defer unlock()
	now, err := Open(l.o.Dir)
	if err != nil {
		return err
	}
	l.state = now.state
	return do()
}

func lock(dir string) (unlock func(), err error) {
	f, err := os.OpenFile(filepath.Join(dir, "lock"), os.O_CREATE|os.O_RDWR, 0o600)
	if err != nil {
		return nil, err
	}
	for {
		err = unix.Flock(int(f.Fd()), unix.LOCK_EX)
		if !errors.Is(err, unix.EINTR) {
			break
		}
	}
	if err != nil {
		f.Close()
		return nil, fmt.Errorf("lock %s: %w", dir, err)
	}
	return func() { f.Close() }, nil
}

// Down stops the lab and removes its directory.
func (l *Lab) Down() error { return Down(l.o.Dir) }

// Down stops any lab in dir, even a partially started one, and removes the directory. A directory that has
// neither a lab.json nor a running box is left alone.
func Down(dir string) error {
	dir, err := filepath.Abs(dir)
	if err != nil {
		return err
	}
	found, err := box.Find(dir)
	if err != nil {
		return err
	}
	if _, err := os.Stat(filepath.Join(dir, "lab.json")); err != nil && len(found) == 0 {
		return nil
	}
	if err := killAll(dir); err != nil {
		return err
	}
	return os.RemoveAll(dir)
}

// killAll kills every box below dir. Namespaces, mounts and interfaces disappear with their processes.
func killAll(dir string) error {
	found, err := box.Find(dir)
	if err != nil {
		return err
	}
	var faults []error
	for at := range found {
		faults = append(faults, box.At(at).Kill())
	}
	return errors.Join(faults...)
}

// Dir returns the lab's directory.
func (l *Lab) Dir() string { return l.o.Dir }

// Nodes lists the names of the nodes.
func (l *Lab) Nodes() []string {
	var out []string
	for i := range l.o.Nodes {
		out = append(out, fmt.Sprintf("s%d", i+1))
	}
	return out
}

// index is a node's number, from 1.
func (l *Lab) index(node string) (int, error) {
	for i, n := range l.Nodes() {
		if n == node {
			return i + 1, nil
		}
	}
	return 0, fmt.Errorf("there is no node %q in this lab; there are %s", node, strings.Join(l.Nodes(), ", "))
}

// NodeDir returns a node's directory on the host. It holds the node's logs, /etc/quorate (etc),
// /var/lib/quorate (var) and /ClusterStorage (storage).
func (l *Lab) NodeDir(node string) string { return filepath.Join(l.o.Dir, node) }

func (l *Lab) box(name string) box.Box { return box.At(filepath.Join(l.o.Dir, name)) }
