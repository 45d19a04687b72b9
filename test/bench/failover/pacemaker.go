package main

import (
	"context"
	"encoding/xml"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"

	"quorate/test/bench/testbed"
)

// pacemaker is Pacemaker on Corosync.
type pacemaker struct {
	*testbed.Bed
	token time.Duration
}

// own gives a node private state directories under $1 for both daemons, and their configuration. The data
// under $1 survives a power cut.
const own = `set -e
mount -t tmpfs -o mode=1777 shm /dev/shm
for d in /etc/corosync /var/lib/corosync /var/lib/pacemaker /var/log/pacemaker; do
	if [ ! -d "$1$d" ]; then
		mkdir -p "$1$d"
		cp -a $d/. "$1$d"
		chown --reference=$d "$1$d"
	fi
	mount --bind "$1$d" $d
done
install -d -o hacluster -g haclient -m 750 /run/crm
cat > /etc/corosync/corosync.conf`

func (p *pacemaker) begin(ctx context.Context, image string) error {
	disk := filepath.Join(p.Lab.Dir(), "disk.raw")
	data, err := os.ReadFile(image)
	if err != nil {
		return err
	}
	if err := os.WriteFile(disk, data, 0o600); err != nil {
		return err
	}
	return p.found(ctx, "resources", "<resources>"+guestXML(machine, disk, 256, 0)+"</resources>")
}

// fill makes the VMs prefer fullNode. They share one disk, to which they do not write.
func (p *pacemaker) fill(ctx context.Context, image string, vms int) error {
	var resources, constraints strings.Builder
	for vm := range vms {
		priority := map[string]int{"low": 1, "medium": 2, "high": 3}[priorityOf(vm)]
		resources.WriteString(guestXML(nameOf(vm), image+",file.locking=off", manyMemoryMiB, priority))
		fmt.Fprintf(&constraints, `<rsc_location id="at-%[1]s" rsc="%[1]s" node="%s" score="100"/>`, nameOf(vm), fullNode)
	}
	if err := p.found(ctx, "configuration",
		fmt.Sprintf("<configuration><resources>%s</resources><constraints>%s</constraints></configuration>",
			&resources, &constraints)); err != nil {
		return err
	}
	_, err := p.Exec(ctx, "s1", "crm_resource", "--wait", "--timeout", "180s")
	return err
}

// found creates the cluster, and adds XML to a section of its configuration.
func (p *pacemaker) found(ctx context.Context, section, vms string) error {
	for _, n := range p.Lab.Nodes() {
		if err := p.back(ctx, n); err != nil {
			return err
		}
	}
	if err := testbed.Eventually(ctx, "all nodes are online", func() error { _, err := p.online(ctx); return err }); err != nil {
		return err
	}
	for _, args := range [][]string{
		{"crm_attribute", "--type", "crm_config", "--name", "stonith-action", "--update", "off"},
		{"cibadmin", "--create", "--scope", "resources", "--xml-text", power(p.Lab.Nodes())},
		{"cibadmin", "--modify", "--allow-create", "--scope", section, "--xml-text", vms},
	} {
		if _, err := p.Exec(ctx, "s1", args...); err != nil {
			return err
		}
	}
	return nil
}

// back starts both daemons on a node.
func (p *pacemaker) back(ctx context.Context, node string) error {
	conf := filepath.Join(p.Lab.NodeDir(node), "corosync.conf")
	if err := os.WriteFile(conf, []byte(p.corosync()), 0o600); err != nil {
		return err
	}
	if _, err := p.Exec(ctx, node, "sh", "-c", own+` < "$2"`, "own", filepath.Join(p.Lab.NodeDir(node), "ha"), conf); err != nil {
		return err
	}
	if err := p.Run(ctx, node, "corosync", "-f"); err != nil {
		return err
	}
	if err := testbed.Eventually(ctx, "corosync responds",
		func() error { _, err := p.Exec(ctx, node, "corosync-cfgtool", "-s"); return err }); err != nil {
		return err
	}
	return p.Run(ctx, node, "pacemakerd")
}

func (p *pacemaker) corosync() string {
	var nodes strings.Builder
	for i, n := range p.Lab.Nodes() {
		fmt.Fprintf(&nodes, "node {\nname: %s\nnodeid: %d\nring0_addr: 192.168.101.1%d\n}\n", n, i+1, i+1)
	}
	return fmt.Sprintf(`totem {
version: 2
cluster_name: bench
transport: knet
token: %d
token_coefficient: 0
}
nodelist {
%s}
quorum {
provider: corosync_votequorum
}
logging {
to_syslog: no
to_stderr: yes
}
`, p.token.Milliseconds(), nodes.String())
}

// power makes Pacemaker's fence agent confirm that a fenced node is off.
func power(nodes []string) string {
	return `<primitive id="power" class="stonith" type="fence_dummy"><instance_attributes id="power-with">
<nvpair id="power-hosts" name="pcmk_host_list" value="` + strings.Join(nodes, " ") +
		`"/><nvpair id="power-check" name="pcmk_host_check" value="static-list"/>
<nvpair id="power-file" name="status_file" value="/run/power"/></instance_attributes></primitive>`
}

func guestXML(name, disk string, memoryMiB, priority int) string {
	qemu := []string{
		"-name", name, "-machine", "q35,accel=tcg", "-cpu", "max", "-m", fmt.Sprint(memoryMiB),
		"-display", "none", "-nodefaults", "-drive", "if=virtio,format=raw,cache=none,file=" + disk, "-serial", "null",
	}
	return fmt.Sprintf(`<primitive id="%[1]s" class="ocf" provider="heartbeat" type="anything"><instance_attributes id="%[1]s-with">
<nvpair id="%[1]s-binfile" name="binfile" value="qemu-system-x86_64"/><nvpair id="%[1]s-options" name="cmdline_options" value="%[2]s"/>
<nvpair id="%[1]s-pidfile" name="pidfile" value="/run/%[1]s.pid"/></instance_attributes>
<meta_attributes id="%[1]s-meta"><nvpair id="%[1]s-priority" name="priority" value="%[3]d"/></meta_attributes>
<operations><op id="%[1]s-monitor" name="monitor" interval="10s" timeout="20s"/></operations></primitive>`,
		name, strings.Join(qemu, " "), priority)
}

// monitor is the machine-readable output of crm_mon.
type monitor struct {
	// DC is the designated controller, Pacemaker's leader.
	DC struct {
		Name string `xml:"name,attr"`
	} `xml:"summary>current_dc"`
	Nodes []struct {
		Name   string `xml:"name,attr"`
		Online bool   `xml:"online,attr"`
	} `xml:"nodes>node"`
	Resources []struct {
		ID    string `xml:"id,attr"`
		Role  string `xml:"role,attr"`
		Nodes []struct {
			Name string `xml:"name,attr"`
		} `xml:"node"`
	} `xml:"resources>resource"`
}

// online returns the status on s1, once all nodes are online.
func (p *pacemaker) online(ctx context.Context) (m monitor, err error) {
	out, err := p.Exec(ctx, "s1", "crm_mon", "-1", "--output-as=xml")
	if err != nil {
		return m, err
	}
	if err := xml.Unmarshal(out, &m); err != nil {
		return m, err
	}
	if len(m.Nodes) != len(p.Lab.Nodes()) {
		return m, fmt.Errorf("the status of Pacemaker has %d nodes", len(m.Nodes))
	}
	for _, n := range m.Nodes {
		if !n.Online {
			return m, fmt.Errorf("%s is not online", n.Name)
		}
	}
	return m, nil
}

func (p *pacemaker) owner(ctx context.Context, _ bool) (victim, error) {
	m, err := p.online(ctx)
	if err != nil {
		return victim{}, err
	}
	for _, r := range m.Resources {
		if r.ID == machine && r.Role == "Started" && len(r.Nodes) == 1 {
			node := r.Nodes[0].Name
			return victim{node, kindOf(node == m.DC.Name, false)}, nil
		}
	}
	return victim{}, errors.New("the VM is not running")
}

func (p *pacemaker) parts(context.Context) (string, error) { return "", nil }
