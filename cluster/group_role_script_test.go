package cluster

import (
	"cmp"
	"errors"
	"slices"
	"strconv"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	pb "quorate/cluster/clusterpb"
	"quorate/resources"
)

// playedRole is a scripted group of resources. It uses the real state machine, and its resources start and
// stop instantly.
type playedRole struct {
	at     uint64
	role   *resources.Role
	serves map[string]bool
}

// resourceNamed returns the effective definition of a group's resource.
func resourceNamed(g *pb.Group, name string) resources.Resource {
	return ResourceOf(g.Resources[slices.IndexFunc(g.Resources, func(r *pb.Resource) bool { return r.Name == name })])
}

// role creates a group of resources from a line like "role shop s1 ip web:ip", which lists each resource with
// its dependencies. The group runs unless the line ends with "off".
func (p *play) role(word []string) {
	p.t.Helper()
	p.must(&pb.Command{
		Kind: &pb.Command_GroupAdd{GroupAdd: &pb.GroupAdd{Group: &pb.Group{Name: word[1], Type: TypeRole, Owner: p.node(word[2])}}},
	})
	off := word[len(word)-1] == "off"
	for _, w := range word[3:] {
		if w == "off" {
			continue
		}
		name, needs, _ := strings.Cut(w, ":")
		line := []string{"resource", word[1], name, "start=true"}
		if needs != "" {
			line = append(line, "needs="+needs)
		}
		p.must(p.resource(line))
	}
	if !off {
		p.must(desire(word[1], pb.Desire_DESIRE_STARTED))
		p.work()
	}
}

// resource parses a line like "resource shop web needs=ip,disk|share restarts=2/10m stays=1
// lun=Cluster_Disk_2". All other words are settings.
func (p *play) resource(word []string) *pb.Command {
	p.t.Helper()
	r := &pb.Resource{Name: word[2], Settings: map[string]string{}, Policy: &pb.ResourcePolicy{}}
	set := &pb.ResourceSet{
		Group: word[1], Resource: r,
		Add: !slices.ContainsFunc(p.State().Groups[word[1]].GetResources(), func(r *pb.Resource) bool { return r.Name == word[2] }),
	}
	if set.Add {
		r.Type = resources.TypeService
	}
	for _, w := range word[3:] {
		field, value, _ := strings.Cut(w, "=")
		switch field {
		case "needs":
			for any := range strings.SplitSeq(value, ",") {
				r.Needs = append(r.Needs, &pb.AnyOf{Resources: strings.Split(any, "|")})
			}
		case "restarts":
			times, period, _ := strings.Cut(value, "/")
			n, err := strconv.ParseUint(times, 10, 32)
			if err != nil {
				p.t.Fatal(err)
			}
			r.Policy.MaxRestarts, r.Policy.NoRestart = uint32(n), n == 0
			if d, err := time.ParseDuration(period); err == nil {
				set.Fields, r.Policy.RestartPeriodMs = append(set.Fields, "period"), d.Milliseconds()
			}
		case "stays":
			r.Policy.Stays = value != "0"
		case "type":
			r.Type = value
			continue
		case "lun": // disk names contain spaces
			r.Settings[field] = strings.ReplaceAll(value, "_", " ")
			continue
		default:
			r.Settings[field] = value
			continue
		}
		set.Fields = append(set.Fields, field)
	}
	return &pb.Command{Kind: &pb.Command_ResourceSet{ResourceSet: set}}
}

// reach simulates a node's report that it has lost or regained its path to a LUN.
func (p *play) reach(id uint64, lun string, reached bool) {
	facts := proto.CloneOf(p.State().Nodes[id].Facts)
	facts.UnreachedDisks = slices.DeleteFunc(facts.UnreachedDisks, func(d string) bool { return d == lun })
	if !reached {
		facts.UnreachedDisks = append(facts.UnreachedDisks, lun)
	}
	p.must(&pb.Command{Kind: &pb.Command_NodeReport{NodeReport: &pb.NodeReport{Node: id, Facts: facts}}})
}

// pathless returns the result of a resource operation on a node that has no path to the resource's LUN.
func (p *play) pathless(id uint64, g *pb.Group, name string) error {
	i := slices.IndexFunc(g.Resources, func(r *pb.Resource) bool { return r.Name == name })
	if d := LUNOf(p.State(), g.Resources[i]); d != nil && slices.Contains(p.State().Nodes[id].Facts.UnreachedDisks, d.Id) {
		return errors.New("this node has lost its path to the LUN")
	}
	return nil
}

func (p *play) startRole(id uint64, group string) {
	r := p.roles[group]
	if r == nil {
		r = &playedRole{at: id, serves: map[string]bool{}, role: resources.NewRole(nil)}
		p.roles[group] = r
	}
	if r.at != id && len(r.serves) > 0 {
		p.t.Fatalf("%s starts on %s while it runs on %s", group, p.nodeName(id), p.nodeName(r.at))
	}
	r.at = id
	r.role.Want(true)
}

// workRoles advances a node's groups of resources, and reports their states.
func (p *play) workRoles(id uint64, seen map[string]LocalMachine) {
	for _, name := range sortedKeys(p.roles) {
		r, g := p.roles[name], p.State().Groups[name]
		if _, off := p.off[r.at]; off || g == nil {
			delete(p.roles, name)
			delete(p.running, name)
			continue
		}
		if r.at != id {
			continue
		}
		var all []resources.Resource
		for _, res := range g.Resources {
			all = append(all, ResourceOf(res))
		}
		r.role.Set(all)
		r.role.Elsewhere(OnlyElsewhere(p.State(), g))
		for steps := r.role.Next(p.now); len(steps) > 0; steps = r.role.Next(p.now) {
			for _, s := range steps {
				var err error
				switch s.Op {
				case resources.Start:
					r.serves[s.Resource] = true
					if p.fails[name+"/"+s.Resource+"@"+p.nodeName(id)] {
						err = errors.New("its configuration is wrong")
					}
					if err = cmp.Or(err, p.pathless(id, g, s.Resource)); err != nil {
						delete(r.serves, s.Resource)
					}
				case resources.LooksAlive, resources.IsAlive:
					err = p.pathless(id, g, s.Resource)
				case resources.Stop, resources.Force:
					if s.Op == resources.Stop && p.fails[name+"/"+s.Resource+"/stop"] {
						err = errors.New("it does not end")
						break
					}
					delete(r.serves, s.Resource)
				}
				r.role.Done(s, r.serves[s.Resource], err, p.now)
			}
		}
		delete(p.running, name)
		if local := RoleSeen(r.role, p.now); local != nil {
			seen[name] = LocalMachine{Running: true, Role: local}
			if len(r.serves) > 0 {
				p.running[name] = id
			}
			if local.Ended != "" && g.Status.GetState() == pb.GroupState_GROUP_STATE_FAILED && g.Status.Epoch == g.Epoch {
				delete(seen, name) // the state was reported
				delete(p.roles, name)
			}
		}
	}
}
