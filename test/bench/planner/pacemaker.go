package main

import (
	"bytes"
	"context"
	"encoding/xml"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"time"
)

// scheduler runs Pacemaker's scheduler on a file, as administrators do for a dry run.
const scheduler = "crm_simulate"

// pacemaker is the synthetic cluster in Pacemaker's format.
type pacemaker struct{ dir, cib string }

// newPacemaker writes the cluster's file. The error is exec.ErrNotFound where there is no
// Pacemaker.
func newPacemaker(l layout) (*pacemaker, error) {
	if _, err := exec.LookPath(scheduler); err != nil {
		return nil, err
	}
	dir, err := os.MkdirTemp("", "quorate-planner")
	if err != nil {
		return nil, err
	}
	p := &pacemaker{dir: dir, cib: filepath.Join(dir, "cib.xml")}
	if err := os.WriteFile(p.cib, l.cib(), 0o600); err != nil {
		p.close()
		return nil, err
	}
	return p, nil
}

func (p *pacemaker) close() { _ = os.RemoveAll(p.dir) }

// placedLine matches the scheduler's output for a group that was moved.
var placedLine = regexp.MustCompile(`(?m)^\s*\*\s+(Start|Move|Recover)\s+vm\d+`)

// planLoss returns the scheduler's CPU time, excluding the time to read the file, and the number of groups
// that it placed.
func (p *pacemaker) planLoss(ctx context.Context, lost uint64) (time.Duration, int, error) {
	read, _, err := p.simulate(ctx)
	if err != nil {
		return 0, 0, err
	}
	all, out, err := p.simulate(ctx, "--run", "--node-down", fmt.Sprintf("s%d", lost))
	return all - read, len(placedLine.FindAll(out, -1)), err
}

func (p *pacemaker) simulate(ctx context.Context, args ...string) (time.Duration, []byte, error) {
	cmd := exec.CommandContext(ctx, scheduler, append([]string{"--xml-file", p.cib}, args...)...)
	var out, complaint bytes.Buffer
	cmd.Stdout, cmd.Stderr = &out, &complaint
	if err := cmd.Run(); err != nil {
		return 0, nil, fmt.Errorf("%s: %w: %s", scheduler, err, complaint.String())
	}
	return cmd.ProcessState.UserTime() + cmd.ProcessState.SystemTime(), out.Bytes(), nil
}

// cib returns the cluster as a Pacemaker CIB, in which all groups run and nothing needs probing.
func (l layout) cib() []byte {
	var b bytes.Buffer
	e := element{&b}
	e.in("cib", attrs{
		"validate-with", "pacemaker-3.0", "epoch", "1", "num_updates", "0", "admin_epoch", "0", "have-quorum", "1", "dc-uuid", "2",
	}, func() {
		e.in("configuration", nil, func() {
			e.in("crm_config", nil, func() {
				e.in("cluster_property_set", attrs{"id", "options"}, func() {
					for _, o := range [][2]string{{"stonith-enabled", "false"}, {"enable-startup-probes", "false"}, {"placement-strategy", "balanced"}} {
						e.in("nvpair", attrs{"id", "option-" + o[0], "name", o[0], "value", o[1]}, nil)
					}
				})
			})
			e.in("nodes", nil, func() {
				for i := 1; i <= l.nodes; i++ {
					e.in("node", attrs{"id", fmt.Sprint(i), "uname", fmt.Sprintf("s%d", i)}, func() {
						e.utilization(fmt.Sprintf("s%d", i), nodeMiB, nodeCPUs)
					})
				}
			})
			e.in("resources", nil, func() {
				for i := range l.groups {
					e.in("primitive", attrs{"id", groupName(i), "class", "ocf", "provider", "pacemaker", "type", "Dummy"}, func() {
						e.utilization(groupName(i), groupMiB, groupCPUs)
					})
				}
			})
			e.in("rsc_defaults", nil, func() { // running resources stay on their nodes
				e.in("meta_attributes", attrs{"id", "defaults"}, func() {
					e.in("nvpair", attrs{"id", "stickiness", "name", "resource-stickiness", "value", "1000"}, nil)
				})
			})
			e.in("constraints", nil, func() {
				for i := range l.apart() {
					names := l.together(i)
					for a := range names {
						for b := range a {
							e.in("rsc_colocation", attrs{
								"id", fmt.Sprintf("apart%d-%d-%d", i, a, b), "score", "-INFINITY", "rsc", names[a], "with-rsc", names[b],
							}, nil)
						}
					}
				}
			})
		})
		e.in("status", nil, func() {
			for id := 1; id <= l.nodes; id++ {
				l.status(e, id)
			}
		})
	})
	return b.Bytes()
}

// status describes an online node, with the operation history of its resources.
func (l layout) status(e element, id int) {
	e.in("node_state", attrs{
		"id", fmt.Sprint(id), "uname", fmt.Sprintf("s%d", id), "in_ccm", "true", "crmd", "online", "join", "member", "expected", "member",
	}, func() {
		e.in("lrm", attrs{"id", fmt.Sprint(id)}, func() {
			e.in("lrm_resources", nil, func() {
				for i := id - 1; i < l.groups; i += l.nodes {
					e.in("lrm_resource", attrs{"id", groupName(i), "class", "ocf", "provider", "pacemaker", "type", "Dummy"}, func() {
						const key = "1:1:0:00000000-0000-0000-0000-000000000000"
						e.in("lrm_rsc_op", attrs{
							"id", groupName(i) + "_last_0", "operation_key", groupName(i) + "_start_0", "operation", "start", "crm_feature_set", "3.0.0",
							"transition-key", key, "transition-magic", "0:0;" + key, "call-id", "1", "rc-code", "0", "op-status", "0", "interval", "0",
						}, nil)
					})
				}
			})
		})
	})
}

// element writes XML.
type element struct{ w io.Writer }

// attrs are names and values in turn.
type attrs []string

func (e element) in(name string, with attrs, inner func()) {
	fmt.Fprintf(e.w, "<%s", name)
	for i := 0; i < len(with); i += 2 {
		fmt.Fprintf(e.w, ` %s="`, with[i])
		_ = xml.EscapeText(e.w, []byte(with[i+1]))
		fmt.Fprint(e.w, `"`)
	}
	fmt.Fprint(e.w, ">")
	if inner != nil {
		inner()
	}
	fmt.Fprintf(e.w, "</%s>\n", name)
}

func (e element) utilization(of string, mib, cpus int) {
	e.in("utilization", attrs{"id", of + "-has"}, func() {
		e.in("nvpair", attrs{"id", of + "-memory", "name", "memory", "value", fmt.Sprint(mib)}, nil)
		e.in("nvpair", attrs{"id", of + "-cpu", "name", "cpu", "value", fmt.Sprint(cpus)}, nil)
	})
}
