// Command clusterd is the control daemon of a node: it runs consensus, the witness, the leader's controller,
// the agents and the API.
//
// It reads its flags and configuration and runs node/clusterd until it receives a signal to stop. The service
// manager starts it. It can be restarted at any time without affecting VMs and services. See package node.
package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/signal"
	"path/filepath"
	"runtime/debug"
	"syscall"

	"connectrpc.com/connect"
	"go.uber.org/zap"

	"quorate/cluster"
	"quorate/cluster/api/apipb"
	"quorate/cluster/client"
	"quorate/host/system/sdnotify"
	"quorate/node/clusterd"
	"quorate/node/options"
	"quorate/resources/vm"
)

func main() { os.Exit(run()) }

// Unless GOGC or GOMEMLIMIT is set, garbage is collected a quarter as often as by default, up to clusterd's
// memory limit. Commits stall during a collection, and the longest stalls determine the response time of a
// loaded cluster.
const (
	gcPercent   = 400 // heap growth in percent
	memoryLimit = 400 << 20
)

func run() int {
	if len(os.Args) > 1 && os.Args[1] == "network" {
		return runNetwork(os.Args[2:])
	}
	systemd := sdnotify.Take() // before any child is started
	if os.Getenv("GOGC") == "" {
		debug.SetGCPercent(gcPercent)
	}
	if os.Getenv("GOMEMLIMIT") == "" {
		debug.SetMemoryLimit(memoryLimit)
	}
	opt, err := readOptions(os.Args[1:])
	if err == nil {
		opt.EnsureDefaults()
		if opt.check {
			err = errors.Join(opt.Validate(), checkCertificates(opt.Node))
		}
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "clusterd:", err)
		return 2
	}
	if opt.check {
		return 0
	}
	defer func() { _ = opt.Log.Sync() }()
	opt.MachineLogs = machineLogs(opt.Node)
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM, syscall.SIGINT)
	defer stop()
	n, err := clusterd.New(opt.Node)
	if err == nil {
		err = n.Start()
	}
	if err != nil {
		opt.Log.Error("clusterd cannot start", zap.Error(err))
		return 1
	}
	opt.Log.Info("started", zap.String("version", cluster.Version))
	local := client.Local(opt.SocketPath())
	defer local.Close()
	systemd.Running(ctx, opt.Log, func(ctx context.Context) error {
		_, err := local.Cluster.Version(ctx, connect.NewRequest(&apipb.VersionRequest{}))
		return err
	})
	<-ctx.Done()
	opt.Log.Info("clusterd is stopping")
	n.AnnounceStop()
	n.Stop()
	return 0
}

// machineLogs mounts a separate in-memory file system for VM logs and returns its path. It returns "" if that
// fails; VMs run anyway.
func machineLogs(opt options.Node) string {
	dir := filepath.Join(opt.StateDir, "logs")
	if !filepath.IsAbs(dir) {
		return "" // node.New rejects a relative state directory
	}
	if err := vm.MountLogs(dir); err != nil {
		opt.Log.Error("no separate file system for VM logs: they are in the run directory and may fill it", zap.Error(err))
		return ""
	}
	return dir
}
