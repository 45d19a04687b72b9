package cpumodel

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"os/exec"
	"runtime"
	"slices"
	"strings"
	"syscall"
	"time"

	"quorate/host/qemu/qmp"
)

const (
	// queryTimeout is how long QEMU may take to report its CPU models; it needs a third of a second.
	queryTimeout = 20 * time.Second
)

// Support describes the CPU models that VMs can have on this node.
type Support struct {
	// Models has, for each model, the features that are missing on this node.
	Models map[string][]string
	// Features are all available features.
	Features []string
}

// Query starts a QEMU without a guest, and asks it for its CPU models.
func Query(ctx context.Context, binary string, kvm bool) (Support, error) {
	ctx, cancel := context.WithTimeoutCause(ctx, queryTimeout, fmt.Errorf("%s did not respond within %v", binary, queryTimeout))
	defer cancel()
	monitor, err := qmp.NewPair()
	if err != nil {
		return Support{}, err
	}
	defer monitor.Close()
	return query(ctx, binary, kvm, monitor)
}

func query(ctx context.Context, binary string, kvm bool, monitor *qmp.Pair) (Support, error) {
	runtime.LockOSThread() // cancelling the context would kill QEMU
	defer runtime.UnlockOSThread()
	ctx, cancel := context.WithCancel(ctx)
	accel, most := "tcg", "max"
	if kvm {
		accel, most = "kvm", "host"
	}
	// Every QEMU has the machine type "none", even if a distribution has types of its own.
	cmd := exec.CommandContext(ctx, binary, "-S", "-nodefaults", "-no-user-config", "-display", "none",
		"-machine", "none,accel="+accel, "-m", "16", "-chardev", "socket,id=qmp,fd=3", "-qmp", "chardev:qmp")
	said := &bytes.Buffer{}
	cmd.Stderr, cmd.ExtraFiles = said, []*os.File{monitor.Child}
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	if err := cmd.Start(); err != nil {
		cancel()
		return Support{}, err
	}
	ended := make(chan struct{})
	go func() { defer close(ended); _ = cmd.Wait() }()
	defer func() { cancel(); <-ended }()
	mon, err := monitor.Attach(ctx, qmp.Options{Timeout: queryTimeout})
	if err != nil {
		cancel()
		<-ended // until then, a goroutine of exec.Cmd writes to the buffer
		return Support{}, fmt.Errorf("%w: %s", err, bytes.TrimSpace(said.Bytes()))
	}
	defer mon.Close()
	defs, err := mon.QueryCPUDefinitions(ctx)
	if err != nil {
		return Support{}, err
	}
	all, err := mon.ExpandCPUModel(ctx, qmp.CPUModel{Name: most})
	if err != nil {
		return Support{}, err
	}
	return supportOf(defs, all), nil
}

// notFeatures are properties of a CPU that a guest does not see, or that only affect how QEMU
// implements it. Those that begin with "x-" and Hyper-V's, which begin with "hv-", are also
// excluded. Nodes and saved states of earlier versions contain host-phys-bits, which QEMU enables
// on every host with KVM. So it stays among the features; otherwise this node would seem to lack
// it.
var notFeatures = []string{
	"check", "cpuid-0xb", "enforce", "fill-mtrr-mask", "full-cpuid-auto-level", "host-cache-info", "hypervisor", "kvm", "l3-cache",
	"legacy-cache", "lmce", "migratable", "pmu", "start-powered-off", "tcg-cpuid", "vmware-cpuid-freq",
}

// supportOf evaluates QEMU's response, and the features that are missing for our own models.
func supportOf(defs []qmp.CPUDefinition, all qmp.CPUModel) Support {
	p := Support{Models: map[string][]string{}}
	for name, on := range all.Props {
		if on == true && !strings.HasPrefix(name, "x-") && !strings.HasPrefix(name, "hv-") && !slices.Contains(notFeatures, name) {
			p.Features = append(p.Features, name)
		}
	}
	slices.Sort(p.Features)
	for _, d := range defs {
		p.Models[d.Name] = d.Unavailable
	}
	for name, of := range ownModels {
		parts := strings.Split(of, ",")
		missing, known := p.Models[parts[0]]
		if !known {
			continue
		}
		missing = slices.Clone(missing)
		for _, f := range parts[1:] {
			feature := f[1:]
			if f[0] == '-' {
				missing = slices.DeleteFunc(missing, func(m string) bool { return m == feature })
			} else if !slices.Contains(p.Features, feature) {
				missing = append(missing, feature)
			}
		}
		p.Models[name] = missing
	}
	return p
}
