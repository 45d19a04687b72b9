package networks

import (
	"context"
	"crypto/rand"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	pb "quorate/cluster/clusterpb"
	"quorate/cluster/rules/netproof"
	"quorate/host/network/netplan"
	"quorate/internal/catalog"
	"quorate/node/member/reach"
)

// Change is a plan that was completed for some servers.
type Change struct {
	netplan.Change
	Faults netplan.Faults

	all     Servers
	state   *pb.State
	surveys []*netplan.Survey
}

// Complete fits a plan to the servers. state is empty without a cluster.
func (all Servers) Complete(ctx context.Context, state *pb.State, typed *netplan.Plan) *Change {
	c := &Change{all: all, state: state, surveys: all.Survey(ctx, fullSurvey, false)}
	in := netproof.Surroundings(state)
	in.Servers, in.Portals, in.ReachedAt = c.surveys, Portals(state), map[string]string{}
	if state.Cluster == nil {
		in.Current = c.surveys[0].Kept
	}
	for _, s := range all {
		in.ReachedAt[s.name] = s.reachedAt
	}
	for _, n := range state.Nodes {
		if netplan.Named(c.surveys, n.Name) == nil {
			in.Absent = append(in.Absent, n.Name)
		}
	}
	c.Change, c.Faults = netplan.Complete(typed, in)
	return c
}

// Portals returns those of the cluster, and those of the kernel's iSCSI sessions on this server.
func Portals(state *pb.State) []string {
	portals := slices.Clone(state.Portals)
	connections, _ := filepath.Glob("/sys/class/iscsi_connection/*") // Linux, drivers/scsi/scsi_transport_iscsi.c
	for _, dir := range connections {
		host, hostErr := os.ReadFile(dir + "/persistent_address")
		port, portErr := os.ReadFile(dir + "/persistent_port")
		if hostErr == nil && portErr == nil {
			portals = append(portals, net.JoinHostPort(strings.TrimSpace(string(host)), strings.TrimSpace(string(port))))
		}
	}
	return slices.Compact(slices.Sorted(slices.Values(portals)))
}

// LivePortals returns the portals that this server reaches now, so that a SAN that is gone prevents no change.
func (c *Change) LivePortals(ctx context.Context) []string {
	portals := Portals(c.state)
	var calls sync.WaitGroup
	for i, portal := range portals {
		calls.Go(func() {
			if !reach.Try(ctx, portal).Ok {
				portals[i] = ""
			}
		})
	}
	calls.Wait()
	return slices.DeleteFunc(portals, func(portal string) bool { return portal == "" })
}

// ApplyToNewServers changes all servers of the plan that are in no cluster, at the same time: they run nothing yet.
func (c *Change) ApplyToNewServers(ctx context.Context, limit time.Duration) error {
	proof := netproof.New(c.state, c.Plan, c.LivePortals(ctx))
	var hosts Servers
	for i, s := range c.all {
		if s.isNew && netplan.Named(c.Plan.Servers, s.name) != nil {
			hosts = append(hosts, s)
			proof.Changed[s.name] = c.surveys[i].ApiPort
		}
	}
	if hosts == nil {
		return nil
	}
	trial := netplan.Trial{ID: rand.Text(), Plan: c.Plan, Limit: limit, Proof: proof, Host: hosts, Probe: c.probe, Now: time.Now, Pause: pause}
	// The change may cut the caller's own connection.
	if err := trial.Run(context.WithoutCancel(ctx)); err != nil {
		return catalog.TrialUndone.Err(err)
	}
	return nil
}

// probe gives a server that was cut off its earlier NICs, so that the message can name them.
func (c *Change) probe(ctx context.Context, p *netplan.Proof) []*netplan.Report {
	reports := c.all.probe(ctx, p)
	for i, r := range reports {
		if r.Server.Fault != "" {
			r.Server.Nics = c.surveys[i].Nics
		}
	}
	return reports
}

func pause(ctx context.Context, d time.Duration) error {
	select {
	case <-ctx.Done():
	case <-time.After(d):
	}
	return ctx.Err()
}
