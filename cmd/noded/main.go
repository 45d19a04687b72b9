// Command noded serves a node's volumes and holds its lease.
//
// It reads its flags and configuration, and runs node/noded until it receives a signal to stop. The
// service manager starts it, and clusterd controls it. It makes no decisions; see package node/noded.
//
// `noded hold` is a second process of the same program. noded starts it, and it outlives noded: it keeps the
// mounts alive while noded is not running. On SIGHUP, noded re-executes the binary at the path from which it
// was started, while VMs keep running.
package main

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"syscall"
	"time"

	"go.uber.org/zap"

	"quorate/host/system/sdnotify"
	"quorate/node/noded"
	"quorate/node/noded/sysmon"
)

// stopTimeout limits how long closing the volumes may take at shutdown.
const stopTimeout = 30 * time.Second

func main() { os.Exit(run()) }

func run() int {
	args := os.Args[1:]
	hold := len(args) > 0 && args[0] == "hold"
	if hold {
		args = args[1:]
	}
	self, err := exec.LookPath(os.Args[0])
	if err == nil {
		self, err = filepath.Abs(self)
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "noded:", err)
		return 1
	}
	o, log, err := options(args)
	if err != nil {
		fmt.Fprintln(os.Stderr, "noded:", err)
		return 2
	}
	if o.check {
		return 0
	}
	defer func() { _ = log.Sync() }()
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM, syscall.SIGINT)
	defer stop()
	if hold {
		protect(false, log)
		if err := noded.Hold(ctx, o.Options); err != nil {
			log.Error("the holder process failed", zap.Error(err))
			return 1
		}
		return 0
	}
	o.StartHolder = func() error { return startHolder(self, args) }
	k, err := noded.New(o.Options)
	if err == nil {
		protect(o.realtime, log)
		if err := sysmon.Relax(); err != nil {
			log.Info("small reads and writes will take more CPU time", zap.Error(err))
		}
		err = k.Start(ctx)
	}
	if err != nil {
		log.Error("noded cannot start", zap.Error(err))
		return 1
	}
	replace := make(chan os.Signal, 1)
	signal.Notify(replace, syscall.SIGHUP)
	log.Info("noded is running", zap.String("version", o.Version), zap.String("socket", o.RunDir+"/"+noded.SocketName))
	sdnotify.Running(ctx, log, k.Responds)
	for ctx.Err() == nil {
		select {
		case <-ctx.Done():
		case <-replace:
			if err := reexec(ctx, k, self); err != nil {
				log.Error("noded could not be replaced by its new version", zap.Error(err))
			}
		}
	}
	log.Info("noded is stopping")
	end, cancel := context.WithTimeout(context.Background(), stopTimeout)
	defer cancel()
	if err := k.Stop(end); err != nil {
		log.Error("noded did not stop cleanly", zap.Error(err))
		return 1
	}
	return 0
}
