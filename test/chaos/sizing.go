package chaos

import (
	"context"
	"errors"
	"fmt"
	"strconv"
)

// The sizes between which VMs grow.
const (
	leastMiB = 32
	stepMiB  = 128
	mostMiB  = leastMiB + 3*stepMiB
	mostCPUs = 3
)

// grow adds memory and a vCPU, which a running VM gets at once if it was started with the limits. The largest VM shrinks again.
func (a *admin) grow() {
	hw := a.hardware()
	mib, _ := strconv.Atoi(hw.setting("memory_mib")) // 0 without a response
	cpus, _ := strconv.Atoi(hw.setting("cpus"))
	if mib, cpus = mib+stepMiB, min(cpus+1, mostCPUs); mib > mostMiB || hw.setting("max_cpus") == "" {
		mib, cpus = leastMiB, 1
	}
	c := &command{effects: []effect{{"size:memory", fmt.Sprint(mib)}, {"size:cpus", fmt.Sprint(cpus)}}}
	a.issue(c, "vm", "set", a.vm.Name, "--memory", fmt.Sprint(mib, "MiB"), "--cpus", fmt.Sprint(cpus),
		"--max-memory", fmt.Sprint(mostMiB, "MiB"), "--max-cpus", fmt.Sprint(mostCPUs))
}

// limitDisk limits the boot disk, which is never removed. The limit is too high to slow the guest down.
func (a *admin) limitDisk() {
	iops := fmt.Sprint(1000 + a.history.nextNumber())
	a.change("size:iops", iops, "vm", "disk", "set", a.vm.Name, "disk0", "--max-iops", iops)
}

func (d vmDetails) sizeFacts() facts {
	f := facts{"size:memory": d.setting("memory_mib"), "size:cpus": d.setting("cpus")}
	if len(d.Disks) > 0 {
		f["size:iops"] = fmt.Sprint(d.Disks[0].IOPS)
	}
	return f
}

// checkSizes requires that placement counts the memory that each VM runs with.
func (r *run) checkSizes(ctx context.Context) error {
	vms, err := r.listVMs(ctx)
	errs := []error{err}
	for _, vm := range vms {
		var details vmDetails
		errs = append(errs, r.ask(ctx, &details, "vm", "show", vm.Name))
		has := details.setting("memory_mib") + " MiB"
		for _, pending := range details.Waits {
			if pending.Setting == "memory_mib" {
				has = pending.Now
			}
		}
		if vm.State == "online" && has != fmt.Sprint(vm.MemoryMiB, " MiB") {
			errs = append(errs, fmt.Errorf("%s runs with %s, but placement counts %d MiB", vm.Name, has, vm.MemoryMiB))
		}
	}
	return errors.Join(errs...)
}
