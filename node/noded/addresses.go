package noded

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"net/netip"
	"os"
	"path/filepath"
	"slices"

	"connectrpc.com/connect"
	"go.uber.org/zap"

	"quorate/host/network/address"
	"quorate/internal/rpcerr"
	"quorate/node/noded/keeperpb"
)

// addressConfigurer changes the addresses on this node's interfaces.
type addressConfigurer interface {
	// Probe fails with an *address.ConflictError if another host uses the address.
	Probe(ctx context.Context, addr netip.Addr, subnet netip.Prefix, tolerated []string) (contested bool, err error)
	// Add reports whether the address was missing. held lists all of the cluster's addresses on this node.
	Add(addr netip.Addr, subnet netip.Prefix, held []netip.Addr) (missing bool, err error)
	Announce(addr netip.Addr, subnet netip.Prefix) error
	Remove(addr netip.Addr) error
	// Subnet returns the network of an address that is configured on the node.
	Subnet(addr netip.Addr) (netip.Prefix, error)
	// Watch calls changed whenever an address or interface has changed. It returns when ctx ends, or
	// when it may have missed a change.
	Watch(ctx context.Context, changed func(up bool)) error
}

// kernelAddresses is the real addressConfigurer.
type kernelAddresses struct{}

func (kernelAddresses) Probe(ctx context.Context, addr netip.Addr, subnet netip.Prefix, tolerated []string) (bool, error) {
	i, err := address.Find(subnet)
	if err != nil {
		return false, err
	}
	return i.Probe(ctx, addr, address.Hasty, tolerated)
}

func (kernelAddresses) Add(addr netip.Addr, subnet netip.Prefix, held []netip.Addr) (bool, error) {
	i, err := address.Find(subnet)
	if err != nil {
		return false, err
	}
	return i.Ensure(addr, subnet, held)
}

func (kernelAddresses) Announce(addr netip.Addr, subnet netip.Prefix) error {
	i, err := address.Find(subnet)
	if err != nil {
		return err
	}
	return i.Announce(addr)
}

func (kernelAddresses) Remove(addr netip.Addr) error { return address.Remove(addr) }

func (kernelAddresses) Subnet(addr netip.Addr) (netip.Prefix, error) { return address.Subnet(addr) }

func (kernelAddresses) Watch(ctx context.Context, changed func(up bool)) error {
	return address.Watch(ctx, changed)
}

// holdAddress assigns an address of the cluster to this node for as long as the lease lasts. epoch is the
// node epoch that authorized the request, or 0 if the request has none.
func (k *Keeper) holdAddress(ctx context.Context, addr netip.Addr, subnet netip.Prefix, tolerated []string, epoch uint64) error {
	k.addressing.Lock()
	defer k.addressing.Unlock()
	if err := k.needLeaseOf(epoch); err != nil {
		return err
	}
	contested, err := k.o.wire.Probe(ctx, addr, subnet, tolerated)
	if err != nil {
		return connect.NewError(connect.CodeFailedPrecondition, err)
	}
	if err := k.addHeld(addr, subnet, epoch); err != nil {
		return err
	}
	k.log.Info("address added", zap.Stringer("address", addr), zap.Bool("contested", contested))
	n := announcements
	if contested {
		n = contestedAnnouncements
	}
	k.announce(addr, n)
	return nil
}

// needLeaseOf is needLease for the parts of groups. It also checks the node's epoch unless epoch is 0. After an epoch has ended or
// the lease has lapsed, whatever it authorized may belong to another node, even if this node has a new lease.
func (k *Keeper) needLeaseOf(epoch uint64) error {
	if err := k.needLease(); err != nil {
		return err
	}
	k.mu.Lock()
	now, stopped := k.conf.NodeEpoch, k.groupsStopped // conf is not nil, because there is a lease
	k.mu.Unlock()
	if stopped {
		return rpcerr.Refusedf("the lease had expired, and clusterd has not resumed the groups yet")
	}
	if epoch != 0 && epoch != now {
		return rpcerr.Refusedf("epoch %d of the node is over: the node is at epoch %d", epoch, now)
	}
	return nil
}

// addHeld adds the address, unless the lease was lost during the probe. The handler of a lost lease waits for
// this function, and then finds the address in k.held.
func (k *Keeper) addHeld(addr netip.Addr, subnet netip.Prefix, epoch uint64) error {
	k.interfaceMu.Lock()
	defer k.interfaceMu.Unlock()
	if err := k.needLeaseOf(epoch); err != nil {
		return err
	}
	k.mu.Lock()
	k.held[addr] = &heldAddress{subnet: subnet, epoch: k.conf.NodeEpoch}
	k.mu.Unlock()
	err := k.saveHeld() // recorded first, so that the next noded finds the address
	if err == nil {
		_, err = k.o.wire.Add(addr, subnet, k.addresses())
	}
	if err != nil {
		return errors.Join(err, k.removeHeld(addr))
	}
	return nil
}

// dropAddress removes an address.
func (k *Keeper) dropAddress(addr netip.Addr) error {
	k.addressing.Lock()
	defer k.addressing.Unlock()
	k.interfaceMu.Lock()
	defer k.interfaceMu.Unlock()
	return k.removeHeld(addr)
}

// removeHeld implements dropAddress. The caller holds interfaceMu.
func (k *Keeper) removeHeld(addr netip.Addr) error {
	if err := k.o.wire.Remove(addr); err != nil {
		return err
	}
	k.mu.Lock()
	delete(k.held, addr)
	k.mu.Unlock()
	k.log.Info("address removed", zap.Stringer("address", addr))
	return k.saveHeld()
}

// dropAddresses removes all addresses. The caller holds interfaceMu.
func (k *Keeper) dropAddresses() error {
	var errs []error
	for _, addr := range k.addresses() {
		errs = append(errs, k.removeHeld(addr))
	}
	return errors.Join(errs...)
}

// addresses returns the cluster addresses that this node holds.
func (k *Keeper) addresses() []netip.Addr {
	k.mu.Lock()
	defer k.mu.Unlock()
	var out []netip.Addr
	for addr := range k.held {
		out = append(out, addr)
	}
	slices.SortFunc(out, netip.Addr.Compare)
	return out
}

// heldFile lists the cluster's addresses on this node's interfaces. Like the addresses, the file does not
// survive a reboot.
const heldFile = "addresses.json"

func (k *Keeper) saveHeld() error {
	b, err := json.Marshal(k.addresses())
	if err != nil {
		return err
	}
	return os.WriteFile(filepath.Join(k.o.RunDir, heldFile), b, 0o600)
}

// inheritAddresses removes the addresses that a previous noded has left, or keeps them if this process
// continues the same lease.
func (k *Keeper) inheritAddresses(goesOn bool) error {
	b, err := os.ReadFile(filepath.Join(k.o.RunDir, heldFile))
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	var list []netip.Addr
	if err := json.Unmarshal(b, &list); err != nil {
		return fmt.Errorf("%s: %w; remove this file, and the addresses in it from the interfaces", filepath.Join(k.o.RunDir, heldFile), err)
	}
	k.interfaceMu.Lock()
	defer k.interfaceMu.Unlock()
	var errs []error
	for _, addr := range list {
		if goesOn {
			err = k.inheritAddress(addr)
		} else {
			err = k.removeHeld(addr)
		}
		errs = append(errs, err)
	}
	return errors.Join(errs...)
}

// inheritAddress adopts an address from the previous noded. If the address has been removed meanwhile, it is
// released; clusterd notices that and requests it again. The caller holds interfaceMu.
func (k *Keeper) inheritAddress(addr netip.Addr) error {
	subnet, err := k.o.wire.Subnet(addr)
	if err != nil {
		k.recordRemoval(addr, err)
		return k.removeHeld(addr)
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	k.held[addr] = &heldAddress{subnet: subnet, epoch: k.conf.NodeEpoch}
	return nil
}

func (s service) HoldAddress(
	ctx context.Context, r *connect.Request[keeperpb.HoldAddressRequest],
) (*connect.Response[keeperpb.HoldAddressResponse], error) {
	addr, err := netip.ParseAddr(r.Msg.Address)
	if err != nil {
		return nil, connect.NewError(connect.CodeInvalidArgument, err)
	}
	subnet, err := netip.ParsePrefix(r.Msg.Subnet)
	if err != nil {
		return nil, connect.NewError(connect.CodeInvalidArgument, err)
	}
	if err := s.k.holdAddress(ctx, addr, subnet, r.Msg.ToleratedMacs, r.Msg.NodeEpoch); err != nil {
		return nil, err
	}
	return connect.NewResponse(&keeperpb.HoldAddressResponse{}), nil
}

func (s service) DropAddress(
	_ context.Context, r *connect.Request[keeperpb.DropAddressRequest],
) (*connect.Response[keeperpb.DropAddressResponse], error) {
	addr, err := netip.ParseAddr(r.Msg.Address)
	if err != nil {
		return nil, connect.NewError(connect.CodeInvalidArgument, err)
	}
	if err := s.k.dropAddress(addr); err != nil {
		return nil, err
	}
	return connect.NewResponse(&keeperpb.DropAddressResponse{}), nil
}
