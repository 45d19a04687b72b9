package agent

import (
	"context"
	"sync"

	"go.uber.org/zap"

	"quorate/cluster/keeper/keeperpb/keeperpbconnect"
	"quorate/cluster/options"
	"quorate/disk/san"
)

// Server is the server that clusterd runs on, whether that is in a cluster or not.
type Server struct {
	Opt options.Node
	SAN *san.San
	Log *zap.Logger
	// Replace, where it is set, puts something else in place of parts of the world that the agent has
	// on a server. Tests run machines without QEMU by it.
	Replace func(*World)
	// current is the agent while this server is a member, else nil.
	current func() *Agent

	cpu   processors
	noded struct {
		sync.Once
		client keeperpbconnect.KeeperServiceClient
	}
}

// NewServer makes one; current says which agent there is, or nil.
func NewServer(opt options.Node, s *san.San, current func() *Agent) *Server {
	return &Server{Opt: opt, SAN: s, Log: opt.Log, current: current}
}

// Keeper is noded's API on this node. All share one client: each keeps connections open.
func (s *Server) Keeper() keeperpbconnect.KeeperServiceClient {
	s.noded.Do(func() {
		s.noded.client = keeperpbconnect.NewKeeperServiceClient(keeperHTTP(s.Opt.KeeperSocket()), "http://noded")
	})
	return s.noded.client
}

// Targets lists the targets that this node keeps, or a device of its kernel's.
func (s *Server) Targets(ctx context.Context, device string) ([]san.Target, error) {
	if device == "" {
		return s.SAN.List(ctx)
	}
	lun, err := s.SAN.Device(ctx, device)
	return []san.Target{{LUNs: []san.LUN{lun}}}, err
}
