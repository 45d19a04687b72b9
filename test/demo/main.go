// Command demo demonstrates Quorate on a single host. It starts a lab with two nodes and a SAN, creates a
// cluster with a witness, puts a VM on a shared volume, live-migrates it, and shows that it continues after
// an outage of the switch. It then cuts the power of its node, and shows that the VM restarts without losing an
// acknowledged write.
//
// `make demo` runs it as root, with the programs of cmd in the same directory. Every command is printed with
// its output, and checked. If a step fails, the demo prints the error and the tails of the daemons' logs, and
// exits with 1. The lab is always taken down, also after an interrupt.
//
// Caveats: the lab has its own directory, and a lab that an earlier run left there is taken down first. A
// node's console logs are in memory and are lost with the node, so they are followed from the VM's start.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"os/signal"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"quorate/test/lab"
	"quorate/test/lab/box"
	"quorate/test/lab/guest"
)

const (
	// demoLimit is the timeout for the whole demo, excluding downloads.
	demoLimit = 8 * time.Minute
	// logLines is how much of each daemon's log a failure shows.
	logLines = 15
)

func main() {
	box.MaybeInit()
	dir := flag.String("dir", "/var/tmp/quorate-demo", "directory for the demo's lab")
	cache := flag.String("guest-cache", "", "directory that caches the VM's image (default: the user's cache directory)")
	flag.Parse()
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGINT, syscall.SIGTERM, syscall.SIGHUP)
	err := run(ctx, os.Stdout, *dir, *cache)
	stop()
	if err != nil {
		fmt.Fprintln(os.Stderr, "demo:", err)
		os.Exit(1)
	}
}

// run builds the VM's image, starts the lab, runs the demo, and always takes the lab down again.
func run(ctx context.Context, out io.Writer, dir, cache string) error {
	o := lab.Options{Dir: dir}
	o.EnsureDefaults()
	if err := errors.Join(o.Validate(), lab.Missing(o)); err != nil {
		return err
	}
	if _, err := os.Stat(filepath.Join(o.Bin, "clusterctl")); err != nil {
		return fmt.Errorf("clusterctl is not in %s: `make demo` builds the required programs", o.Bin)
	}
	fmt.Fprintln(out, "Preparing the VM's image: Debian's cloud kernel, busybox and a counter (downloaded once).")
	img, err := guest.Build(ctx, guest.Options{Dir: cache})
	if err != nil {
		return err
	}
	if err := lab.Down(o.Dir); err != nil {
		return fmt.Errorf("remove the lab that an earlier demo left in %s: %w", o.Dir, err)
	}
	begin := time.Now()
	ctx, cancel := context.WithTimeoutCause(ctx, demoLimit, fmt.Errorf("the demo timed out after %v", demoLimit))
	defer cancel()
	d := &demo{out: out, image: img.Path, begin: begin}
	err = d.inLab(ctx, o)
	switch {
	case err == nil:
	case errors.Is(ctx.Err(), context.Canceled):
		err = errors.New("interrupted")
	case ctx.Err() != nil:
		err = fmt.Errorf("%w: %w", context.Cause(ctx), err)
	}
	if err == nil {
		fmt.Fprintf(out, "\nThe demo took %.0f s. The lab has been removed.\n", time.Since(begin).Seconds())
	}
	return err
}

// inLab starts the lab, runs the steps and takes the lab down.
func (d *demo) inLab(ctx context.Context, o lab.Options) (err error) {
	d.title("Start two servers and a SAN in namespaces on this computer")
	d.typed("lab", "clusterlab", "up")
	d.lab, err = lab.Up(ctx, o)
	if err != nil {
		return err
	}
	d.consoles = follow(d.lab)
	defer func() {
		d.consoles.stop()
		if err != nil && !errors.Is(ctx.Err(), context.Canceled) {
			d.showLogs()
		}
		if down := d.lab.Down(); down != nil {
			err = errors.Join(err, fmt.Errorf("take the lab down: %w", down))
		}
	}()
	if err := d.lab.AwaitReady(ctx); err != nil {
		return err
	}
	fmt.Fprintf(d.out, "The lab is up: nodes %s, SAN at %s.\n", strings.Join(d.lab.Nodes(), ", "), lab.Portal)
	return d.steps(ctx)
}

// showLogs prints the tails of the daemons' logs.
func (d *demo) showLogs() {
	for _, node := range d.lab.Nodes() {
		for _, daemon := range []string{"clusterd", "noded"} {
			var all strings.Builder
			if err := d.lab.Logs(node, &all, daemon); err != nil {
				fmt.Fprintf(d.out, "\nThe log of %s on %s cannot be read: %v\n", daemon, node, err)
				continue
			}
			lines := strings.Split(strings.TrimSpace(all.String()), "\n")
			lines = lines[max(0, len(lines)-logLines):]
			fmt.Fprintf(d.out, "\nLast lines of %s's log on %s:\n  %s\n", daemon, node, strings.Join(lines, "\n  "))
		}
	}
}
