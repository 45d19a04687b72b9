package console

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"time"

	"connectrpc.com/connect"

	"quorate/cluster/api/apipb"
	"quorate/internal/quantity"
)

// replicateVM changes the replication that the field "replica" names, or else begins one.
var replicateVM = wizard{
	title: "Replicate a VM", intro: "The other cluster gets a copy of the VM, and then its changes at each interval.",
	atOnce: true, back: backTo("/replicas"),
	fields: func(a viewRequest, in input) ([]field, error) {
		var peers []option
		for _, p := range a.Status.Peers {
			peers = append(peers, option{Value: p.Name, Text: p.Name})
		}
		if len(peers) == 0 {
			return nil, fault("this cluster is not paired with another one: root on a node does that with `clusterctl replica peer add`")
		}
		r, err := &apipb.ReplicaInfo{EveryMs: (5 * time.Minute).Milliseconds(), KeepMs: (24 * time.Hour).Milliseconds()}, error(nil)
		fields := []field{
			choose(field{Name: "name", Label: "VM", Must: true}, vmOptions(a.Status)...), choose(field{Name: "peer", Label: "Cluster"}, peers...),
		}
		if in.get("replica") != "" {
			fields = []field{subjectField(in, "replica")}
			r, err = replicaNamed(a.Status, in.get("replica"))
		}
		return append(fields,
			durationField(field{Name: "every", Label: "Every", Hint: "From 5s to 24h.", Must: true}, r.GetEveryMs()),
			durationField(field{Name: "keep", Label: "Keep", Hint: "How long restore points are kept, up to 7d."}, r.GetKeepMs())), err
	},
	prepare: func(a viewRequest, in input) (plan, error) {
		r := &apipb.ReplicaEnableRequest{
			Machine: cmp.Or(in.get("replica"), in.get("name")), Peer: in.get("peer"), EveryMs: in.millis("every"), KeepMs: new(in.millis("keep")),
		}
		if r.EveryMs == 0 { // the API would use its default
			return plan{}, fault("the interval must be at least 5s")
		}
		return plan{
			Title: a.T("Replicate %s?", r.Machine),
			Command: clusterctl("replica enable", r.Machine).with("--to", r.Peer).with("--every", durationValue(r.EveryMs)).
				with("--keep", durationValue(*r.KeepMs)).String(),
			run: reporting(service.ReplicaEnable, r, func(res *apipb.ReplicaInfo) outcome {
				return outcome{Text: say("%s is replicated to %s.", res.Machine, res.Peer)}
			}),
		}, nil
	},
}

var syncReplica = wizard{
	title: "Replicate now", intro: "The other cluster gets the latest changes as a new restore point.",
	operators: true, byTag: true, back: backTo("/replicas"), fields: carrying("name"),
	prepare: func(a viewRequest, in input) (plan, error) {
		r, err := replicaNamed(a.Status, in.get("name"))
		if err != nil {
			return plan{}, err
		}
		return plan{
			Title: a.T("Replicate %s?", r.Machine), Command: clusterctl("replica sync", r.Machine).String(),
			run: calling(service.ReplicaSync, &apipb.ReplicaRequest{Machine: r.Machine},
				say("%s has a new restore point of %s.", r.Peer, r.Machine)),
		}, nil
	},
}

var disableReplica = wizard{
	title: "End the replication", intro: "End it first in the cluster that runs the VM, and then in the other one.",
	back: backTo("/replicas"),
	fields: func(a viewRequest, in input) ([]field, error) {
		r, err := replicaNamed(a.Status, in.get("name"))
		fields := []field{subjectField(in, "name")}
		if err == nil && r.Role != "primary" && r.State != "ended" {
			fields = append(fields, field{Name: "force", Label: "The other cluster is gone, and cannot end it first", Kind: "tick"})
		}
		return fields, err
	},
	prepare: func(a viewRequest, in input) (plan, error) {
		r, err := replicaNamed(a.Status, in.get("name"))
		if err != nil {
			return plan{}, err
		}
		request := &apipb.ReplicaRequest{Machine: r.Machine, Force: in.ticked("force")}
		p := plan{
			Title:   a.T("End the replication of %s?", r.Machine),
			Command: clusterctl("replica disable", r.Machine).when(request.Force, "--force").String(),
			run:     calling(service.ReplicaDisable, request, say("%s is no longer replicated.", r.Machine)),
		}
		if r.Role != "primary" {
			p.Warning = a.T("The restore points of %s in this cluster will be deleted.", r.Machine)
		}
		return p, nil
	},
}

// replicaPointOptions offers the restore points of a replica, newest first.
func replicaPointOptions(a viewRequest, machine string) ([]option, error) {
	if _, err := replicaNamed(a.Status, machine); err != nil {
		return nil, err
	}
	// The newest restore point can be chosen even if the list cannot be read.
	res, _ := readWithin(a, panelTime, service.ReplicaPoints, &apipb.ReplicaRequest{Machine: machine})
	out := []option{{Text: a.T("the newest")}}
	for _, p := range slices.Backward(res.GetPoints()) {
		at := time.UnixMilli(p.AtMs).UTC().Format("2006-01-02 15:04:05 MST")
		out = append(out, option{Value: p.Id, Text: at, Hint: a.consistencyText(p.Consistency)})
	}
	return out, nil
}

var failOverReplica = wizard{
	title: "Fail over", back: backTo("/replicas"),
	intro: "This cluster takes the VM over, and from then on replicates it to the other one. A failback is the same, done there.",
	fields: func(a viewRequest, in input) ([]field, error) {
		points, err := replicaPointOptions(a, in.get("name"))
		return []field{
			subjectField(in, "name"),
			choose(field{Name: "kind", Label: "Kind"}, option{Value: "planned", Text: a.T("planned: nothing is lost")},
				option{Value: "forced", Text: a.T("forced: the other site is lost")}),
			choose(field{Name: "point", Label: "Restore point", Hint: "Only a forced failover can use an earlier one."}, points...),
			{Name: "off", Label: "Leave the VM off", Kind: "tick"},
			{Name: "confirm", Label: "Type the name of the VM", Kind: "text", Must: true},
		}, err
	},
	prepare: func(a viewRequest, in input) (plan, error) {
		replica, err := replicaNamed(a.Status, in.get("name"))
		if err != nil {
			return plan{}, err
		}
		name := replica.Machine
		r := &apipb.ReplicaFailoverRequest{Machine: name, Force: in.get("kind") == "forced", Point: in.get("point"), StayOff: in.ticked("off")}
		r.Start = &apipb.EarlyStart{}
		if r.Point != "" && !r.Force {
			return plan{}, fault("a planned failover loses nothing: choose the newest restore point, or a forced failover")
		}
		p := plan{
			Title: a.T("Fail %s over to %s?", name, a.Status.Cluster.Name), Warning: a.T("%s will be shut down in %s.", name, replica.Peer),
			Command: clusterctl("replica failover", name).when(r.Force, "--force").with("--point", r.Point).when(r.StayOff, "--stay-off").String(),
			run: func(ctx context.Context, api service, tell func(phrase)) (outcome, error) {
				stream, err := api.ReplicaFailover(ctx, connect.NewRequest(r))
				if err == nil {
					_, err = followReplica(stream, tell)
				}
				return outcome{Text: say("%s belongs to this cluster now.", name), Made: name, ShowsPage: true}, err
			},
		}
		if r.Force {
			p.Warning = a.T("What %s wrote after the restore point will be lost. Make sure that it does not run in %s.", name, replica.Peer)
			p.Facts = []fact{{a.T("Restore point"), cmp.Or(r.Point, a.T("the newest"))}, {a.T("Lag"), a.lagCell(replica).Text}}
		}
		return p, typedName(in, name)
	},
}

func testNetworkField(a viewRequest) field {
	networks := []option{{Text: a.T("none")}}
	for _, n := range a.Status.VirtualNetworks {
		networks = append(networks, option{Value: n.Name, Text: n.Name})
	}
	return choose(field{
		Name: "network", Label: "Network for the test", Hint: "Choose an isolated one: the guest has the addresses of the original.",
	}, networks...)
}

var testReplica = wizard{
	title: "Test a replica", intro: "A new VM starts from a restore point while the replication continues. Delete it after the test.",
	back: backTo("/replicas"),
	fields: func(a viewRequest, in input) ([]field, error) {
		points, err := replicaPointOptions(a, in.get("name"))
		return []field{
			subjectField(in, "name"),
			{Name: "as", Label: "Name of the new VM", Kind: "text", Must: true, Value: in.get("name") + "-test"},
			choose(field{Name: "point", Label: "Restore point"}, points...),
			testNetworkField(a),
		}, err
	},
	prepare: func(a viewRequest, in input) (plan, error) {
		r := &apipb.ReplicaTestRequest{Machine: in.get("name"), NewName: in.get("as"), Point: in.get("point"), Network: in.get("network")}
		r.Start = &apipb.EarlyStart{}
		if groupNamed(a.Status, r.NewName) != nil {
			return plan{}, fault("the name %q is taken: choose another one", r.NewName)
		}
		return plan{
			Title: a.T("Start %s as a test of %s?", r.NewName, r.Machine),
			Facts: []fact{{a.T("Restore point"), cmp.Or(r.Point, a.T("the newest"))}, {a.T("Network"), cmp.Or(r.Network, a.T("none"))}},
			Command: clusterctl("replica test", r.Machine).with("--as", r.NewName).with("--point", r.Point).
				with("--network", r.Network).String(),
			run: func(ctx context.Context, api service, tell func(phrase)) (outcome, error) {
				stream, err := api.ReplicaTest(ctx, connect.NewRequest(r))
				if err != nil {
					return outcome{}, err
				}
				done, err := followReplica(stream, tell)
				name := done.GetMachine()
				return outcome{Text: say("%s was started. Delete it when the test is over.", name), Made: name, ShowsPage: true}, err
			},
		}, nil
	},
}

// followReplica reports the steps of a failover or a test, and returns the last update.
func followReplica(stream *connect.ServerStreamForClient[apipb.ReplicaUpdate], tell func(phrase)) (*apipb.ReplicaUpdate, error) {
	defer stream.Close()
	for stream.Receive() {
		switch u := stream.Msg(); {
		case u.Done:
			return u, nil
		case u.Step != "":
			tell(reported(u.Step))
		default:
			tell(say("%s of %s are copied.", quantity.Text(u.Copied), quantity.Text(u.Total)))
		}
	}
	return nil, cmp.Or(stream.Err(), fault("the task has ended without a result"))
}

func peerNamed(s *apipb.StatusResponse, name string) (*apipb.PeerInfo, error) {
	if p := itemNamed(s.Peers, name); p != nil {
		return p, nil
	}
	return nil, fault("this cluster is not paired with %q", name)
}

var setPeer = wizard{
	title: "Change the link to a cluster", intro: "Every node must reach the nodes of the other cluster.",
	atOnce: true, back: backTo("/replicas"),
	fields: func(a viewRequest, in input) ([]field, error) {
		p, err := peerNamed(a.Status, in.get("peer"))
		return []field{
			subjectField(in, "peer"),
			{Name: "addresses", Label: "Addresses of its nodes", Kind: "lines", Must: true, Value: strings.Join(p.GetAddresses(), "\n")},
			rateField(field{Name: "bandwidth", Label: "Bandwidth of each node"}, p.GetBandwidth()),
		}, err
	},
	prepare: func(a viewRequest, in input) (plan, error) {
		r := &apipb.PeerSetRequest{Name: in.get("peer"), Addresses: in.list("addresses"), Bandwidth: new(in.rate("bandwidth"))}
		return plan{
			Title: a.T("Change %s?", r.Name),
			Command: clusterctl("replica peer set", r.Name).withList("--address", r.Addresses, "").
				with("--bandwidth", rateValue(*r.Bandwidth)).String(),
			run: calling(service.PeerSet, r, say("%s was changed.", r.Name)),
		}, nil
	},
}

var removePeer = wizard{
	title: "Remove a cluster", intro: "No VM may be replicated with it. Only root on a node can pair the clusters again.",
	back: backTo("/replicas"), fields: carrying("peer"),
	prepare: func(a viewRequest, in input) (plan, error) {
		name := in.get("peer")
		_, err := peerNamed(a.Status, name)
		return plan{
			Title: a.T("End the pairing with %s?", name), Command: clusterctl("replica peer remove", name).String(),
			run: calling(service.PeerRemove, &apipb.PeerRequest{Name: name}, say("%s was removed.", name)),
		}, err
	},
}

var confirmPeer = wizard{
	title: "Let the VMs start", intro: "After an outage, replicated VMs wait until the other cluster says that it has not taken them over.",
	back: backTo("/replicas"), fields: carrying("peer"),
	prepare: func(a viewRequest, in input) (plan, error) {
		name := in.get("peer")
		_, err := peerNamed(a.Status, name)
		return plan{
			Title:   a.T("Start the VMs without a response from %s?", name),
			Warning: a.T("A VM that was failed over to %s will run at both sites.", name),
			Command: clusterctl("replica peer confirm", name).String(),
			run:     calling(service.PeerConfirm, &apipb.PeerRequest{Name: name}, say("The VMs no longer wait for %s.", name)),
		}, err
	},
}
