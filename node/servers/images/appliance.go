// Package images connects a server that was installed from the ISO to its cluster: it receives update files and passes them on, runs
// the tests that prove an image, and replaces boot disks. The decisions are in cluster/rules/imageplan and imageproof.
//
// node/servers calls it, and node/clusterd gives it to the agent.
package images

import (
	"context"
	"crypto/ed25519"
	"time"

	pb "quorate/cluster/clusterpb"
	"quorate/host/boot"
	"quorate/host/boot/drives"
	"quorate/host/boot/osimage"
	"quorate/internal/catalog"
	"quorate/internal/rpcerr"
	"quorate/node/member"
	"quorate/node/servers/upkeep"
)

// System is boot.System, or a fake.
type System interface {
	IsAppliance() bool
	Keys() ([]ed25519.PublicKey, error)
	Status() (boot.Status, error)
	Try(ctx context.Context, trial, file string, limit time.Duration) error
	Annotate(trial, note string) error
	Keep(ctx context.Context, trial string) error
	Disarm(context.Context) error
	CloseWayBack(ctx context.Context, format uint32) error
	Mirror() (boot.Mirror, error)
	AddDisk(ctx context.Context, path string) error
	DropDisk(ctx context.Context, path string) error
}

// Server is this server. It is the agent's World.Images.
type Server struct {
	System
	name   string
	host   *upkeep.Server
	drives func(context.Context) ([]drives.Drive, error)
	joined func() (*member.Member, error)
	spool  spool
}

// New returns the server, which need not be an appliance. root is options.Node.SystemRoot.
func New(name, root string, joined func() (*member.Member, error)) *Server {
	return &Server{
		System: boot.System{Root: root}, name: name, host: &upkeep.Server{Root: root}, drives: drives.Server{Root: root}.List, joined: joined,
		spool: spool{dir: root + boot.SpoolDir},
	}
}

func (s *Server) checkAppliance() error {
	if !s.IsAppliance() {
		return rpcerr.Refused(catalog.ServerIsNoAppliance.Err(s.name))
	}
	return nil
}

func (s *Server) member() (*member.Member, error) {
	m, err := s.joined()
	if m == nil && err == nil {
		err = rpcerr.Refused(catalog.NotInACluster.Err())
	}
	return m, err
}

// Images returns the running image and the way back. Either may be nil.
func (s *Server) Images() (running, previous *pb.NodeImage) {
	status, err := s.Status()
	if err != nil { // no appliance, or a fault that the agent reports
		return nil, nil
	}
	return describe(&status.Running), describe(status.Previous)
}

func describe(m *osimage.Manifest) *pb.NodeImage {
	if m == nil {
		return nil
	}
	return &pb.NodeImage{Id: m.ID, Version: m.Version, BuiltMs: m.BuiltMS, Format: m.Format, Sha256: m.SHA256}
}

// Arm has the next boot try the target of an update, and no other image.
func (s *Server) Arm(ctx context.Context, trial string, change *pb.ImageChange, limit time.Duration) error {
	var file string
	_, image := s.Images()
	if change.GetUpload() != "" {
		file, image = s.spool.path(change.Upload), s.spool.imageOf(change.Upload)
	}
	if image == nil || image.Sha256 != change.GetTarget().GetSha256() {
		return catalog.ImageIsGone.Err()
	}
	return s.Try(ctx, trial, file, limit)
}

// Reboot returns before the server restarts.
func (s *Server) Reboot(ctx context.Context) error { return s.host.Stop(ctx, true) }

// Uptime returns the time since the boot.
func (s *Server) Uptime() time.Duration { return s.host.Hardware().Inventory().Uptime }

// NICs counts all NICs, and those with a link in each bond and bridge. Their names may change with the kernel.
func (s *Server) NICs() (all uint32, links map[string]uint32) {
	links = map[string]uint32{}
	for _, nic := range s.host.Hardware().NICs() {
		all++
		if nic.Up && nic.Master != "" {
			links[nic.Master]++
		}
	}
	return all, links
}

// KernelPaths returns Baseline.kernel_paths.
func (s *Server) KernelPaths() map[string]uint32 {
	return drives.Server{Root: s.host.Root}.WorkingPaths()
}
