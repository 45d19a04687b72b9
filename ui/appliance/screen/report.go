package screen

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"time"

	"connectrpc.com/connect"
	"golang.org/x/sys/unix"

	"quorate/cluster/api/apipb"
	"quorate/cluster/client"
	"quorate/internal/rpcerr"
	"quorate/ui/appliance/setup"
)

const (
	reportFile  = runDir + "/report.json"
	callTimeout = 30 * time.Second
	// A report lasts for this many polls. The status of a healthy cluster costs most, and changes least.
	usualPolls   = 2
	clusterPolls = 10
)

// report is what the terminals show. Its times count from the boot, because the wall clock of a new server often jumps.
type report struct {
	Expires                 time.Duration
	Version, State, Cluster string
	Addresses, Warnings     []string
	Console, Fingerprint    string
	// Claim outlasts a call that fails, and is shown only if IsClaimable.
	Claim       claim
	IsClaimable bool
}

type claim struct {
	Code string
	// Daemon identifies the run of clusterd that knows the code.
	Daemon  string
	Expires time.Duration
}

func sinceBoot() time.Duration {
	var now unix.Timespec
	_ = unix.ClockGettime(unix.CLOCK_MONOTONIC, &now) // it fails only for an unknown clock
	return time.Duration(now.Nano())
}

// sharedReport returns the report of all terminals, and renews it if it is due.
func (s *screen) sharedReport(ctx context.Context) (r report) {
	unlock, err := s.Lock(runDir + "/report.lock")
	if err != nil {
		return report{State: "Unknown: " + err.Error()}
	}
	defer unlock()
	s.Load(reportFile, &r)
	if s.wantsCode.Swap(false) {
		r = report{}
	}
	if sinceBoot() < r.Expires {
		return r
	}
	r = s.newReport(ctx, r.Claim)
	if err := s.Save(reportFile, r); err != nil {
		r.Warnings = append(r.Warnings, err.Error())
	}
	return r
}

func (s *screen) newReport(ctx context.Context, previous claim) report {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	r := report{Claim: previous, Addresses: s.addresses()}
	s.describeServer(&r)
	if n := s.Network(); n.Address == setup.DHCP && n.DNS == "" {
		if err := s.AdoptLeasedDNS(); err != nil {
			r.Warnings = append(r.Warnings, "The DNS servers from DHCP cannot be saved: "+err.Error())
		}
	}
	polls := time.Duration(usualPolls)
	switch status, err := s.api.Status(ctx, connect.NewRequest(&apipb.StatusRequest{})); {
	case err == nil:
		r.Claim = claim{}
		r.describeCluster(status.Msg)
		polls = clusterPolls
	case connect.CodeOf(err) == connect.CodeFailedPrecondition:
		r.State = "Not in a cluster"
		s.renewClaim(ctx, &r)
	case connect.IsWireError(err):
		r.State = "clusterd is not ready: " + rpcerr.TextOf(err).String()
	default:
		r.State = "clusterd does not respond. It may still be starting."
	}
	if r.Addresses != nil {
		r.Console, r.Fingerprint = s.probeConsole(ctx, r.Addresses[0])
	}
	r.Expires = sinceBoot() + polls*s.pollInterval
	return r
}

// renewClaim asks for a code if the last one has expired, or clusterd has restarted and so made a new socket.
func (s *screen) renewClaim(ctx context.Context, r *report) {
	daemon := ""
	if socket, err := os.Stat(s.Root + client.DefaultSocket); err == nil {
		daemon = fmt.Sprint(socket.ModTime().UnixNano())
	}
	if r.Claim.Daemon != daemon || sinceBoot() >= r.Claim.Expires {
		r.Claim = claim{}
		if r.Addresses == nil {
			return
		}
		login, err := s.api.ConsoleLogin(ctx, connect.NewRequest(&apipb.ConsoleLoginRequest{}))
		if err != nil {
			r.Warnings = append(r.Warnings, "There is no claim code: "+rpcerr.TextOf(err).String())
			return
		}
		if !login.Msg.Claim { // the server has just joined a cluster, and this code would sign in as root
			return
		}
		r.Claim = claim{login.Msg.Code, daemon, sinceBoot() + time.Until(time.UnixMilli(login.Msg.UntilMs))}
	}
	r.IsClaimable = true
}

var verdicts = map[string]string{
	"healthy":      "The cluster is healthy.",
	"unconfirmed":  "The cluster has no known problem.",
	"acknowledged": "The cluster has only acknowledged problems.",
	"warning":      "The cluster has warnings: see the console.",
	"error":        "The cluster has ERRORS: see the console.",
}

// describeCluster names no problem, because the screen needs no password.
func (r *report) describeCluster(status *apipb.StatusResponse) {
	r.Cluster = status.GetCluster().GetName()
	if address := status.GetCluster().GetAddress(); address != "" {
		r.Cluster += ", at " + address
	}
	if status.Stale {
		r.State = "This node has NO QUORUM: check its networks and the other nodes."
		return
	}
	r.State = cmp.Or(verdicts[status.Verdict], status.Verdict)
	for _, node := range status.Nodes {
		if node.Name == status.AnsweredBy {
			r.State = "This node is " + node.State + ". " + r.State
		}
	}
}
