package noded

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"net"
	"os"
	"path/filepath"
	"sync"
	"time"

	"connectrpc.com/connect"

	"quorate/cluster/trust"
	"quorate/host/disk"
	"quorate/node/noded/keeperpb"
	"quorate/node/noded/lease/storagelease"
)

// config is the configuration from Configure, stored in noded.json.
type config struct {
	ClusterID  string   `json:"cluster_id"`
	NodeID     uint64   `json:"node_id"`
	NodeName   string   `json:"node_name"`
	NodeEpoch  uint64   `json:"node_epoch"`
	LeasePeers []string `json:"lease_peers"`
	Lease      int64    `json:"lease_ms"`
	Heartbeat  int64    `json:"heartbeat_ms"`
	// LeaseSlot is the node's slot for leases from the storage, or 0 if it must not use them. ClusterTag identifies the cluster there.
	LeaseSlot  int    `json:"lease_slot,omitempty"`
	ClusterTag uint32 `json:"cluster_tag,omitempty"`
	// FencedEpoch is the last epoch whose lease was lost or given back.
	FencedEpoch uint64 `json:"fenced_epoch"`
	// LUNs holds, by volume, the LUNs on which this node may have writes in flight. After a crash or a power
	// failure, noded must make sure that those writes have ended.
	LUNs map[string]usedLUN `json:"luns,omitempty"`
	// Released holds, by volume, the last epoch in which this node coordinated a volume that it has released.
	// The node never coordinates the volume again in that epoch.
	Released map[string]uint64 `json:"released,omitempty"`
	// Members are the cluster's nodes, as last reported by clusterd.
	Members trust.Members `json:"members"`
}

// usedLUN holds the address of a volume's LUN, the key that was used there, and the LUN's ID (empty if
// unknown).
type usedLUN struct {
	LUN *keeperpb.Lun `json:"lun"`
	Key disk.Key      `json:"key"`
	ID  string        `json:"id,omitempty"`
}

// clone copies the parts that may change.
func (c config) clone() config {
	c.LUNs, c.Released = maps.Clone(c.LUNs), maps.Clone(c.Released)
	if c.LUNs == nil {
		c.LUNs = map[string]usedLUN{}
	}
	if c.Released == nil {
		c.Released = map[string]uint64{}
	}
	return c
}

// released returns the last epoch in which this node coordinated a volume that it has released.
func (k *Keeper) released(volume string) uint64 {
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.conf == nil {
		return 0
	}
	return k.conf.Released[volume]
}

// updateConfig changes the configuration, first on disk and then in memory.
func (k *Keeper) updateConfig(change func(*config)) error {
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.conf == nil {
		return connect.NewError(connect.CodeFailedPrecondition, errors.New("noded is not configured"))
	}
	c := k.conf.clone()
	change(&c)
	if err := c.save(k.o.StateDir); err != nil {
		return fmt.Errorf("save the state of noded: %w", err)
	}
	k.conf = &c
	return nil
}

// Limits of the values in Configure, in milliseconds.
const (
	minHeartbeat = 10
	maxLease     = 600_000
	maxPeers     = 256
)

func configOf(m *keeperpb.ConfigureRequest) (config, error) {
	var errs []error
	fault := func(f string, a ...any) { errs = append(errs, fmt.Errorf(f, a...)) }
	if m.ClusterId == "" {
		fault("cluster_id: is required")
	}
	if m.NodeId == 0 {
		fault("node_id: must not be zero")
	}
	if len(m.LeasePeers) == 0 || len(m.LeasePeers) > maxPeers {
		fault("lease_peers: %d addresses: must be 1 to %d", len(m.LeasePeers), maxPeers)
	}
	for _, p := range m.LeasePeers {
		if _, _, err := net.SplitHostPort(p); err != nil {
			fault("lease_peers: %q: must be host:port", p)
		}
	}
	if m.HeartbeatMs < minHeartbeat || m.LeaseMs < 2*m.HeartbeatMs || m.LeaseMs > maxLease {
		fault("heartbeat_ms %d, lease_ms %d: the heartbeat must be at least %d, the lease at least two heartbeats and at most %d",
			m.HeartbeatMs, m.LeaseMs, minHeartbeat, maxLease)
	}
	if m.LeaseSlot > storagelease.Slots {
		fault("lease_slot: %d: must be at most %d", m.LeaseSlot, storagelease.Slots)
	}
	c := config{
		ClusterID: m.ClusterId, NodeID: m.NodeId, NodeName: m.NodeName, NodeEpoch: m.NodeEpoch,
		LeasePeers: m.LeasePeers, Lease: m.LeaseMs, Heartbeat: m.HeartbeatMs,
		LeaseSlot: int(m.LeaseSlot), ClusterTag: m.ClusterTag,
	}
	return c, errors.Join(errs...)
}

func (c config) heartbeat() time.Duration { return time.Duration(c.Heartbeat) * time.Millisecond }
func (c config) lease() time.Duration     { return time.Duration(c.Lease) * time.Millisecond }

func (c config) holder() storagelease.Holder {
	return storagelease.Holder{Cluster: c.ClusterTag, Node: c.NodeID, Epoch: c.NodeEpoch}
}

const configFile = "noded.json"

// loadConfig returns nil if noded was never configured.
func loadConfig(dir string) (*config, error) {
	b, err := os.ReadFile(filepath.Join(dir, configFile))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	c := &config{}
	if err := json.Unmarshal(b, c); err != nil {
		return nil, fmt.Errorf("%s: %w; remove this file, and clusterd will configure noded again", filepath.Join(dir, configFile), err)
	}
	return c, nil
}

// saving prevents two goroutines from writing the file at the same time. It guards a file and not a
// variable, so it belongs to the package.
var saving sync.Mutex

// save replaces the whole file.
func (c config) save(dir string) error {
	saving.Lock()
	defer saving.Unlock()
	b, err := json.MarshalIndent(c, "", "\t")
	if err != nil {
		return err
	}
	return writeConfig(filepath.Join(dir, configFile), b)
}
