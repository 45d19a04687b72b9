package validate

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"quorate/cluster/api/apipb"
	"quorate/migration"
)

const (
	clockWarning = time.Second
	clockFailed  = 10 * time.Second
	// clockReadings is how many times a clock is read. The reading with the shortest round trip is used.
	clockReadings = 3
)

// describe asks every node for its description, and leaves out those that do not answer.
func (r *run) describe(ctx context.Context, members []Member) {
	r.begin("asking %d nodes for their description", len(members))
	var wg sync.WaitGroup
	turns := make(chan struct{}, nodesAtOnce)
	nodes, faults := make([]*node, len(members)), make([]error, len(members))
	for i, m := range members {
		turns <- struct{}{}
		wg.Go(func() {
			defer func() { <-turns }()
			nodes[i], faults[i] = r.describeOne(ctx, m)
		})
	}
	wg.Wait()
	for i, m := range members {
		c := &apipb.Check{Category: System, Name: "Node answers", Subject: m.Name, Result: Passed}
		if err := faults[i]; err != nil {
			c.Result, c.Text = Failed, fmt.Sprintf("%s does not answer: %s; the other checks ignore this node", m.Name, oneLine(err))
			c.Advice = "Check that clusterd runs there (systemctl status clusterd) and that its API port can be reached from here."
		} else {
			d := nodes[i].desc
			c.Text = fmt.Sprintf("%s, clusterd %s, %s, %d CPUs, %d MiB", d.Name, d.Version, d.Os, d.Cpus, d.MemoryMib)
			r.nodes = append(r.nodes, nodes[i])
		}
		r.add(c)
	}
}

func (r *run) describeOne(ctx context.Context, m Member) (*node, error) {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	n := &node{Member: m, given: m.Name, luns: map[string]*apipb.Lun{}, twins: map[string]*apipb.Lun{}}
	for i := range clockReadings {
		began := r.opt.Now()
		d, err := m.Node.Describe(ctx)
		ended := r.opt.Now()
		if err != nil && i > 0 {
			break // an earlier call returned the description
		}
		if err != nil {
			return nil, err
		}
		half := ended.Sub(began) / 2
		if i == 0 || half < n.blur {
			n.ahead, n.blur = time.UnixMilli(d.ClockMs).Sub(began.Add(half)), half
		}
		n.desc = d
	}
	if n.desc.Name != "" {
		n.Name = n.desc.Name
	}
	return n, nil
}

func (r *run) system() {
	r.begin("comparing the nodes")
	r.checkNames()
	r.checkDistinct()
	r.checkKeepers()
	r.checkMembership()
	r.checkAuthority()
	r.checkClocks()
	r.checkVersions()
	r.checkProcessors()
	r.checkModels()
	r.checkAccelerators()
	r.checkFuse()
}

func (r *run) checkNames() {
	seen, faults := map[string]bool{}, []string{}
	for _, n := range r.nodes {
		if seen[n.Name] {
			faults = append(faults, fmt.Sprintf("two nodes have the name %s", n.Name))
		}
		seen[n.Name] = true
	}
	c := &apipb.Check{
		Category: System, Name: "Names", Subject: r.names(), Advice: "Give each server its own host name, and name each only once.",
	}
	c.Result, c.Text = grade(Failed, faults, "every node has its own name")
	r.add(c)
}

// checkMembership finds nodes of different clusters, and members mixed with others.
func (r *run) checkMembership() {
	var in []string
	ids := map[string]bool{}
	for _, n := range r.nodes {
		ids[n.desc.ClusterId] = true
		if n.desc.Joined {
			in = append(in, fmt.Sprintf("%s is a node of cluster %s", n.Name, n.desc.ClusterName))
		} else {
			in = append(in, n.Name+" is not in a cluster")
		}
	}
	c := &apipb.Check{
		Category: System, Name: "Membership", Subject: r.names(), Result: Passed,
		Text: "all nodes are in the same cluster, or none is in a cluster",
		Advice: "Validate the nodes of one cluster together with those that you want to add. " +
			"A node of another cluster must leave that cluster first.",
	}
	if len(ids) > 1 {
		c.Result, c.Text = Warning, strings.Join(in, "; ")
		delete(ids, "")
		if len(ids) > 1 {
			c.Result = Failed
		}
	}
	r.add(c)
}

// checkAuthority warns if the cluster's CA has not been replaced since every node had its key: a removed node
// could sign certificates.
func (r *run) checkAuthority() {
	for _, n := range r.nodes {
		if !n.desc.AuthorityEverywhere {
			continue
		}
		r.add(&apipb.Check{
			Category: System, Name: "Authority", Subject: "cluster " + n.desc.ClusterName, Result: Warning,
			Text:   "every present and former node has the key that signs certificates",
			Advice: "Upgrade all nodes, run `clusterctl cluster upgrade`, and then `clusterctl trust rotate` as root on one of them.",
		})
		return
	}
}

// checkClocks compares the clocks. It only counts differences that are certain, because the round
// trips limit the accuracy.
func (r *run) checkClocks() {
	c := &apipb.Check{
		Category: System, Name: "Clocks", Subject: r.names(), Result: Passed,
		Advice: "Set up time synchronisation on every node (chrony or systemd-timesyncd, with the same source). " +
			"Certificates and logs depend on the clock.",
	}
	if len(r.nodes) < 2 {
		c.Result, c.Text = Skipped, "there is only one node"
		r.add(c)
		return
	}
	slow, fast := r.nodes[0], r.nodes[0]
	for _, n := range r.nodes {
		if n.ahead < slow.ahead {
			slow = n
		}
		if n.ahead > fast.ahead {
			fast = n
		}
	}
	apart, blur := fast.ahead-slow.ahead, fast.blur+slow.blur
	c.Text = fmt.Sprintf("the clocks differ by %v (accuracy ±%v)", round(apart), round(blur))
	if apart-blur > clockWarning {
		c.Result = Warning
		c.Text = fmt.Sprintf("the clock of %s is %v ahead of that of %s (accuracy ±%v)", fast.Name, round(apart), slow.Name, round(blur))
	}
	if apart-blur > clockFailed {
		c.Result = Failed
	}
	r.add(c)
}

func round(d time.Duration) time.Duration {
	if d > time.Second {
		return d.Round(100 * time.Millisecond)
	}
	return d.Round(time.Millisecond)
}

// groups lists which nodes have which value, or nil if all have the same.
func (r *run) groups(value func(*apipb.NodeDescription) string) []string {
	by := map[string][]string{}
	var order []string
	for _, n := range r.nodes {
		v := value(n.desc)
		if v == "" {
			v = "unknown"
		}
		if by[v] == nil {
			order = append(order, v)
		}
		by[v] = append(by[v], n.Name)
	}
	if len(order) < 2 {
		return nil
	}
	var out []string
	for _, v := range order {
		out = append(out, fmt.Sprintf("%s: %s", strings.Join(by[v], ", "), v))
	}
	return out
}

// same adds a check that a value is the same on all nodes.
func (r *run) same(name, result, advice string, value func(*apipb.NodeDescription) string) {
	c := &apipb.Check{Category: System, Name: name, Subject: r.names(), Advice: advice}
	fine := value(r.nodes[0].desc)
	if fine == "" {
		fine = "unknown"
	}
	c.Result, c.Text = grade(result, r.groups(value), fine)
	r.add(c)
}

func (r *run) checkVersions() {
	r.same("Versions", Warning, "Install the same version of Quorate on every node. Different versions are only supported during an upgrade.",
		func(d *apipb.NodeDescription) string { return d.Version })
	r.same("QEMU versions", Warning,
		"Install the same version of QEMU on every node: a VM may be unable to migrate from a newer version to an older one.",
		func(d *apipb.NodeDescription) string { return d.QemuVersion })
	r.same("Operating systems", Warning, "Install the same updates on every node and restart those with an older kernel. "+
		"`clusterctl update run` does it for one node at a time.",
		func(d *apipb.NodeDescription) string { return strings.TrimSpace(d.Os + ", Linux " + d.Kernel) })
}

// checkKeepers reports servers whose noded could not serve a cluster, which `create` would refuse. In a
// cluster, `status` shows the health of each noded.
func (r *run) checkKeepers() {
	var faults []string
	for _, n := range r.nodes {
		if n.desc.KeeperFault != "" {
			faults = append(faults, n.Name+": "+n.desc.KeeperFault)
		}
	}
	if len(faults) > 0 {
		r.add(&apipb.Check{
			Category: System, Name: "noded", Subject: r.names(), Result: Failed, Text: strings.Join(faults, "; "),
			Advice: "Run `systemctl status noded` on that server. No cluster can be created with it until noded runs.",
		})
	}
}

func (r *run) checkProcessors() {
	emulated := slices.ContainsFunc(r.nodes, func(n *node) bool { return n.desc.Accelerator == "tcg" })
	result := Failed
	if emulated {
		result = Warning // the CPU is emulated
	}
	r.same("Processor vendor", result, "Live migration needs CPUs of one vendor. Between these nodes, VMs can only be moved with a restart.",
		func(d *apipb.NodeDescription) string { return d.CpuVendor })
	r.same("Processor family and model", Warning,
		"Give VMs a CPU model that all nodes support. Otherwise live migration between these nodes is refused.",
		func(d *apipb.NodeDescription) string {
			return strings.TrimSpace(fmt.Sprintf("%s, %s", d.CpuFamily, d.CpuModel))
		})
}

// checkModels finds the CPU model that all nodes support, and checks whether they support the cluster's
// model.
func (r *run) checkModels() {
	c := &apipb.Check{Category: System, Name: "Processor model", Subject: r.names(), Result: Passed}
	var nodes []migration.Processor
	set := ""
	for _, n := range r.nodes {
		p := migration.Processor{
			Node: n.Name, Vendor: n.desc.CpuVendor, KVM: n.desc.Accelerator == "kvm", Models: map[string][]string{}, Guards: n.desc.CpuGuards,
		}
		for _, m := range n.desc.CpuModels {
			p.Models[m.Name] = m.Missing
		}
		nodes = append(nodes, p)
		set = cmp.Or(set, n.desc.ClusterCpuModel)
	}
	if slices.ContainsFunc(nodes, func(p migration.Processor) bool { return p.KVM }) && set == migration.AutoModel {
		nodes = slices.DeleteFunc(nodes, func(p migration.Processor) bool { return !p.KVM }) // as in cluster.Processors
	}
	lacking := migration.Lacking(cmp.Or(set, migration.DefaultModel), nodes)
	switch best, err := migration.Baseline(nodes); {
	case set == migration.AutoModel && err == nil:
		c.Text = "the cluster's VMs get the newest model that all nodes support, at present " + migration.Auto(nodes)
	case len(lacking) > 0 && set != "" && set != migration.AutoModel:
		c.Result, c.Text = Warning, fmt.Sprintf("the cluster's VMs get the model %s: %s", set, strings.Join(lacking, "; "))
		c.Advice = "Running VMs with this model cannot migrate to such a node. " +
			"Set a model that all nodes support with `clusterctl cluster cpu set auto`, then stop and start the VMs."
	case err != nil:
		c.Result, c.Text = Warning, err.Error()
		c.Advice = "Between these nodes, some VMs can only be moved with a restart."
	case set != "" && set != best:
		c.Text = fmt.Sprintf("every node supports the cluster's model, %s, and %s", set, best)
	default:
		c.Text = "every node supports " + best
	}
	r.add(c)
}

func (r *run) checkAccelerators() {
	for _, n := range r.nodes {
		c := &apipb.Check{Category: System, Name: "Virtualisation", Subject: n.Name}
		switch n.desc.Accelerator {
		case "kvm":
			c.Result, c.Text = Passed, "KVM works"
		case "tcg":
			c.Result, c.Text = Warning, "VMs are emulated (TCG), which is many times slower: "+n.desc.AcceleratorNote
			c.Advice = "Enable virtualisation in the firmware (VT-x, AMD-V) and load the module kvm_intel or kvm_amd."
		default:
			c.Result, c.Text = Failed, "VMs cannot run: "+n.desc.AcceleratorNote
			c.Advice = "Install qemu-system-x86, and run clusterd as root."
		}
		r.add(c)
	}
}

// checkFuse reports a kernel timeout for FUSE requests. noded serves the volumes through FUSE, and a request
// that waits for a failover exceeds most timeouts; the kernel then aborts the whole mount
// (Documentation/admin-guide/sysctl/fs.rst).
func (r *run) checkFuse() {
	c := &apipb.Check{
		Category: System, Name: "FUSE timeouts", Subject: r.names(),
		Advice: "Run `sysctl -w fs.fuse.default_request_timeout=0 fs.fuse.max_request_timeout=0`, and remove both settings from /etc/sysctl.d. " +
			"They apply to volumes that are mounted afterwards.",
	}
	var faults []string
	for _, n := range r.nodes {
		l := n.desc.FuseLimits
		for _, s := range []struct {
			name    string
			seconds uint32
		}{{"default_request_timeout", l.GetDefaultRequestTimeout()}, {"max_request_timeout", l.GetMaxRequestTimeout()}} {
			if s.seconds > 0 {
				faults = append(faults, fmt.Sprintf("on %s fs.fuse.%s is %d s: if a response takes longer, as in a failover, "+
					"the kernel disconnects the volumes from the VMs", n.Name, s.name, s.seconds))
			}
		}
	}
	c.Result, c.Text = grade(Warning, faults, "the kernel has no timeout for requests to the volumes")
	r.add(c)
}
