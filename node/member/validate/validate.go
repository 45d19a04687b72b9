package validate

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"time"

	"quorate/cluster/api/apipb"
	pb "quorate/cluster/clusterpb"
)

// Results of a check.
const (
	Passed  = "passed"
	Warning = "warning"
	Failed  = "failed"
	Skipped = "skipped"
)

// Categories of checks.
const (
	Network = "Network"
	System  = "System"
	Storage = "Storage"
)

const (
	// DefaultTimeout limits the checks of the servers and networks. A run has no default limit, since it grows
	// with the number of LUNs, whose steps have their own.
	DefaultTimeout = 10 * time.Minute
	// callTimeout limits one call to a node.
	callTimeout = 30 * time.Second
)

// Node is the part of a node's API that the validation uses.
type Node interface {
	Describe(ctx context.Context) (*apipb.NodeDescription, error)
	// SanDiscover lists the targets and LUNs of a portal; SanList those that the node keeps.
	SanDiscover(ctx context.Context, portal string) ([]*apipb.SanTarget, error)
	SanList(ctx context.Context) ([]*apipb.SanTarget, error)
	ProbeLun(ctx context.Context, r *apipb.ProbeLunRequest) (*apipb.ProbeLunResponse, error)
	// SanDevice inspects a kernel-attached LUN: Fibre Channel, SAS or dm-multipath.
	SanDevice(ctx context.Context, path string) ([]*apipb.SanTarget, error)
	// ReachSized connects to addresses, host:port, at most MaxReach at once. It sends each an unfragmented packet of its size in bytes,
	// unless that is 0.
	ReachSized(ctx context.Context, addresses []string, sizes []uint32) ([]*apipb.Reached, error)
	// ReachGossip tests whether other nodes respond to gossip, which uses UDP.
	ReachGossip(ctx context.Context, addresses []string) ([]*apipb.Reached, error)
	// Survey resolves the names of hosts, at most MaxReach at once, and reports the time source and the
	// installed programs.
	Survey(ctx context.Context, hosts []string) (*apipb.SurveyResponse, error)
	// ProbeVLANs sends and receives tagged frames.
	ProbeVLANs(ctx context.Context, r *apipb.ProbeVlansRequest) (*apipb.ProbeVlansResponse, error)
}

// MaxDisks limits the kernel-attached LUNs in a run.
const MaxDisks = 256

// MaxReach limits the addresses of one call of Reach.
const MaxReach = 64

// Member is a node with the name by which the user named it.
type Member struct {
	Name string
	Node Node
}

// Options are the options of a run.
type Options struct {
	// Portals are tested in addition to the targets that the nodes keep.
	Portals []string
	// Disks are LUNs of the nodes' kernels, /dev/..., that are tested too, MaxDisks at most.
	Disks []string
	// Session identifies this run; no other run may use the same.
	Session string
	// Timeout limits the whole run; 0: no limit.
	Timeout time.Duration
	// State is a copy of the database of the nodes' cluster, which Run may change, or nil if they are
	// in none.
	State *pb.State
	// Now is the clock.
	Now func() time.Time
}

// Validate returns all errors in the options.
func (o Options) Validate() error {
	var faults []error
	if o.Session == "" || len(o.Session) > 64 {
		faults = append(faults, fmt.Errorf("Session: %q must have 1 to 64 bytes", o.Session))
	}
	if o.Timeout < 0 {
		faults = append(faults, fmt.Errorf("Timeout: %v is negative", o.Timeout))
	}
	if o.Now == nil {
		faults = append(faults, errors.New("Now: is required"))
	}
	return errors.Join(faults...)
}

// run is a validation in progress.
type run struct {
	opt    Options
	nodes  []*node
	report *apipb.Report
	update func(*apipb.ValidateUpdate)
	// namedISCSI means that the user has named a LUN by its iSCSI URL.
	namedISCSI bool
}

// node is a node that has answered.
type node struct {
	Member
	desc *apipb.NodeDescription
	// given is the name by which the user named the node.
	given string
	// ahead is the offset of the node's clock from the local clock; blur is the uncertainty of that offset.
	ahead, blur time.Duration
	luns        map[string]*apipb.Lun // by identity, as seen by this node
	twins       map[string]*apipb.Lun // other LUNs with the same identity
	// lacksNamed is set if the node cannot use a kernel device that the user named.
	lacksNamed bool
}

// Run does all checks and returns their report. It calls update from this goroutine when a check
// begins or ends, and at the end with the report.
func Run(ctx context.Context, members []Member, opt Options, update func(*apipb.ValidateUpdate)) (*apipb.Report, error) {
	if err := opt.Validate(); err != nil {
		return nil, fmt.Errorf("options of the validation: %w", err)
	}
	if len(members) == 0 {
		return nil, errors.New("validate: no node to test: name nodes with --node")
	}
	if opt.Timeout > 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, opt.Timeout)
		defer cancel()
	}
	serversCtx, cancel := context.WithTimeout(ctx, cmp.Or(opt.Timeout, DefaultTimeout))
	defer cancel()
	r := &run{opt: opt, update: update, report: &apipb.Report{BeganMs: opt.Now().UnixMilli()}}
	for _, m := range members {
		r.report.Nodes = append(r.report.Nodes, m.Name)
	}
	r.describe(serversCtx, members)
	if err := r.namedTwice(); err != nil {
		return nil, err
	}
	if len(r.nodes) > 0 {
		r.system()
		found := r.survey(serversCtx)
		r.checkTimeSources(found)
		r.checkPrograms(found)
		r.checkQEMUBuilds(found)
		r.checkCertificates(found)
		r.checkSpareCapacity()
		r.checkResolution(found)
		r.network(serversCtx)
		r.checkSTP(found)
		r.checkVLANs(serversCtx, found)
		r.storage(ctx)
	}
	r.report.EndedMs = opt.Now().UnixMilli()
	r.update(&apipb.ValidateUpdate{Report: r.report})
	return r.report, nil
}

// begin reports what is being tested now.
func (r *run) begin(format string, a ...any) {
	r.update(&apipb.ValidateUpdate{Running: fmt.Sprintf(format, a...)})
}

// add adds a finding to the report.
func (r *run) add(c *apipb.Check) {
	switch c.Result {
	case Warning:
		r.report.Warnings++
	case Failed:
		r.report.Errors++
	case Passed:
		c.Advice = ""
	}
	r.report.Checks = append(r.report.Checks, c)
	r.update(&apipb.ValidateUpdate{Check: c})
}

// grade combines several faults to one finding; without a fault the result is passed.
func grade(result string, faults []string, fine string) (string, string) {
	if len(faults) == 0 {
		return Passed, fine
	}
	return result, strings.Join(faults, "; ")
}

// names lists the nodes.
func (r *run) names() string {
	var out []string
	for _, n := range r.nodes {
		out = append(out, n.Name)
	}
	return strings.Join(out, ", ")
}

// nodesAtOnce limits concurrent requests to nodes: all responses go to one clusterd, which may be the leader
// of a cluster.
const nodesAtOnce = 8

// each calls do for every node, several at once, and waits for all.
func (r *run) each(do func(*node)) {
	turns := make(chan struct{}, nodesAtOnce)
	var wg sync.WaitGroup
	for _, n := range r.nodes {
		turns <- struct{}{}
		wg.Go(func() {
			defer func() { <-turns }()
			do(n)
		})
	}
	wg.Wait()
}

func oneLine(err error) string { return strings.ReplaceAll(err.Error(), "\n", "; ") }
