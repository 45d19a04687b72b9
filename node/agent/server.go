package agent

import (
	"context"
	"sync"

	"go.uber.org/zap"

	"quorate/host/disk/san"
	"quorate/node/noded/keeperpb/keeperpbconnect"
	"quorate/node/options"
)

// Server is the server that clusterd runs on, whether or not it is in a cluster.
type Server struct {
	Opt options.Node
	SAN *san.San
	Log *zap.Logger
	// Replace, if set, replaces parts of the agent's default World. Tests use it to run VMs without QEMU.
	Replace func(*World)
	// Networks becomes World.Networks.
	Networks networks
	// Images becomes World.Images.
	Images images
	// current returns the agent while this server is a member, and nil otherwise.
	current func() *Agent

	cpu   cpuCache
	noded struct {
		sync.Once
		client keeperpbconnect.KeeperServiceClient
	}
}

// NewServer creates a Server. current returns the running agent, or nil.
func NewServer(opt options.Node, s *san.San, current func() *Agent) *Server {
	return &Server{Opt: opt, SAN: s, Log: opt.Log, current: current}
}

// Keeper returns the client for the local noded. All callers share one client, because each client keeps
// connections open.
func (s *Server) Keeper() keeperpbconnect.KeeperServiceClient {
	s.noded.Do(func() {
		s.noded.client = keeperpbconnect.NewKeeperServiceClient(keeperHTTP(s.Opt.KeeperSocket()), "http://noded")
	})
	return s.noded.client
}

// Targets lists this node's configured SAN targets or, if device is set, that kernel block device.
func (s *Server) Targets(ctx context.Context, device string) ([]san.Target, error) {
	if device == "" {
		return s.SAN.List(ctx)
	}
	lun, err := s.SAN.Device(ctx, device)
	return []san.Target{{LUNs: []san.LUN{lun}}}, err
}
