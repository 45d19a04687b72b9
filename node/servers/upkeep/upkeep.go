// Package upkeep looks after the server on which a node runs: it gives it the cluster's time servers, DNS servers and proxy,
// watches its UPS, and restarts it on request.
//
// node/clusterd runs it, and node/servers calls it. Only a server that systemd runs is changed. That leaves containers and the lab alone,
// which share /etc with their host.
package upkeep

import (
	"context"
	"errors"
	"fmt"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync/atomic"
	"time"

	"google.golang.org/protobuf/proto"

	pb "quorate/cluster/clusterpb"
	"quorate/host/hardware"
	"quorate/host/system/packages"
	"quorate/host/system/settings"
	"quorate/internal/proxy"
	"quorate/node/member"
)

const (
	// repairEvery is the interval at which files that somebody else has changed are written again.
	repairEvery = time.Minute
	// toolTimeout limits systemctl and the reloads of services.
	toolTimeout = 30 * time.Second
)

// Server is a node's computer.
type Server struct {
	// Root is options.Node.SystemRoot.
	Root string

	fault atomic.Pointer[string]
	poll  atomic.Pointer[upsPoll]
}

func (s *Server) tools() string {
	if s.Root == "" {
		return ""
	}
	return filepath.Join(s.Root, "bin")
}

// Hardware returns the server's parts.
func (s *Server) Hardware() hardware.Server { return hardware.Server{Root: s.Root, Tools: s.tools()} }

// Packages returns the server's package manager.
func (s *Server) Packages() packages.Server { return packages.Server{Root: s.Root, Tools: s.tools()} }

var errNoSystemd = errors.New("systemd does not run this server, so Quorate leaves its operating system alone")

// CheckManaged fails for a server that is not to be changed. The test is that of sd_booted(3).
func (s *Server) CheckManaged() error {
	if _, err := os.Stat(s.Root + "/run/systemd/system"); err != nil {
		return errNoSystemd
	}
	return nil
}

// Settings converts the database's settings.
func Settings(stored *pb.ServerSettings) settings.Settings {
	out := settings.Settings{
		TimeServers: stored.GetTimeServers(), DNSServers: stored.GetDnsServers(), SearchDomains: stored.GetSearchDomains(),
		Proxy: stored.GetProxy(), NoProxy: stored.GetNoProxy(),
	}
	if address, err := url.Parse(out.Proxy); err == nil && stored.GetProxyPassword() != "" {
		address.User = url.UserPassword(address.User.Username(), stored.ProxyPassword)
		out.Proxy = address.String()
	}
	return out
}

// Apply gives the server its settings.
func (s *Server) Apply(ctx context.Context, wanted *pb.ServerSettings) error {
	if err := s.CheckManaged(); err != nil {
		if proto.Size(wanted) == 0 {
			return nil
		}
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, toolTimeout)
	defer cancel()
	return settings.Server{Root: s.Root, Tools: s.tools()}.Apply(ctx, Settings(wanted))
}

// Run applies the cluster's settings until the member stops. They stay on a server that leaves its cluster.
func (s *Server) Run(m *member.Member) {
	repair := time.NewTicker(repairEvery)
	defer repair.Stop()
	var applied *pb.ServerSettings
	for {
		changed := m.DB.Next()
		var wanted *pb.ServerSettings
		m.DB.View(func(state *pb.State) { wanted = proto.CloneOf(state.ServerSettings) })
		if wanted != nil && (applied == nil || !proto.Equal(wanted, applied)) {
			proxy.Use(Settings(wanted).ProxyFor)
			s.note(s.Apply(m.Ctx, wanted))
			applied = wanted
		}
		select {
		case <-m.Ctx.Done():
			return
		case <-changed:
		case <-repair.C:
			applied = nil
		}
	}
}

func (s *Server) note(err error) {
	fault := ""
	if err != nil {
		fault = strings.ReplaceAll(err.Error(), "\n", "; ")
	}
	s.fault.Store(&fault)
}

// Fault says why the server lacks the cluster's settings, or is empty.
func (s *Server) Fault() string {
	if fault := s.fault.Load(); fault != nil {
		return *fault
	}
	return ""
}

// Stop has systemd restart the server, or switch it off. It returns before that happens.
func (s *Server) Stop(ctx context.Context, restart bool) error {
	if err := s.CheckManaged(); err != nil {
		return err
	}
	verb := "poweroff"
	if restart {
		verb = "reboot"
	}
	ctx, cancel := context.WithTimeout(ctx, toolTimeout)
	defer cancel()
	cmd := exec.CommandContext(ctx, filepath.Join(s.tools(), "systemctl"), "--no-block", verb) //nolint:gosec // no part is a user's
	cmd.WaitDelay = time.Second
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("systemctl %s: %w: %s", verb, err, strings.TrimSpace(string(out)))
	}
	return nil
}
