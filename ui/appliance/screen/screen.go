// Package screen shows an installed appliance's status on its screen and serial consoles, and a menu for repairs behind root's
// password.
//
// One process runs on each terminal. They share one report in /run, because each new claim code cancels the previous one.
package screen

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"quorate/cluster"
	"quorate/cluster/api/apipb/apipbconnect"
	"quorate/cluster/client"
	"quorate/host/boot"
	"quorate/ui/appliance/dialog"
	"quorate/ui/appliance/setup"
)

const runDir = "/run/quorate-screen"

// images is the part of boot.System that the screen uses.
type images interface {
	Status() (boot.Status, error)
	Mirror() (boot.Mirror, error)
	StartPrevious(ctx context.Context) error
}

type screen struct {
	setup.Server
	terminal *dialog.Terminal
	images   images
	api      apipbconnect.ClusterServiceClient
	// addresses returns the server's own addresses, the management address first.
	addresses func() []string

	pollInterval, idleLimit, guessDelay time.Duration

	cpuWarning string
	status     atomic.Pointer[string]
	wantsCode  atomic.Bool
}

// Run shows the screen on the controlling terminal, until ctx ends. It also keeps resolv.conf current on a server that uses DHCP.
func Run(ctx context.Context) error {
	terminal, err := dialog.Open()
	if err != nil {
		return err
	}
	defer terminal.Close()
	local := client.Local(client.DefaultSocket)
	defer local.Close()
	s := &screen{
		terminal: terminal, images: boot.System{}, api: local.Cluster, addresses: ownAddresses,
		pollInterval: 2 * time.Second, idleLimit: 5 * time.Minute, guessDelay: 3 * time.Second,
	}
	return s.run(ctx)
}

// LoadKeyboard applies the layout that was chosen at the installation.
func LoadKeyboard(ctx context.Context) error {
	var server setup.Server
	if code := server.Keyboard(); code != "" {
		return server.LoadKeyboard(ctx, code)
	}
	return nil
}

func (s *screen) run(ctx context.Context) error {
	var poller sync.WaitGroup
	defer poller.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	s.cpuWarning = s.VirtualizationWarning()
	s.status.Store(new("Starting."))
	poller.Go(func() { s.poll(ctx) })
	s.terminal.Heading = "Quorate " + cluster.Version
	for {
		s.terminal.Interrupt = nil
		err := s.showStatus(ctx)
		s.terminal.Interrupt = func(idle time.Duration) bool { return idle > s.idleLimit }
		if err == nil {
			err = s.unlock(ctx)
		}
		if err == nil {
			err = s.showMenu(ctx)
		}
		if ctx.Err() != nil {
			return nil
		}
		if !errors.Is(err, dialog.ErrBack) && !errors.Is(err, dialog.ErrInterrupted) {
			return err
		}
	}
}

func (s *screen) poll(ctx context.Context) {
	ticker := time.NewTicker(s.pollInterval)
	defer ticker.Stop()
	for {
		s.status.Store(new(s.sharedReport(ctx).text()))
		select {
		case <-ctx.Done():
			return
		case <-ticker.C:
		}
	}
}

func (s *screen) showStatus(ctx context.Context) error {
	page := &dialog.Page{Title: "Server " + s.Name(), Help: "Enter: menu (needs root's password)"}
	page.Refresh = func() { page.Text = *s.status.Load() }
	page.Keys = map[rune]func() error{'n': func() error {
		s.wantsCode.Store(true)
		return nil
	}}
	return s.terminal.Show(ctx, page)
}

// unlock asks for root's password. A wrong one delays the next guess on all terminals.
func (s *screen) unlock(ctx context.Context) error {
	var password string
	return s.terminal.Show(ctx, &dialog.Page{
		Title: "Unlock", Text: "Enter root's password. The server's keyboard has the layout \"" + s.Keyboard() + "\".",
		Help:   "Enter: unlock   Esc: back",
		Fields: []*dialog.Field{{Label: "Password", Value: &password, Secret: true}},
		Check: func() error {
			if release, err := s.Lock(runDir + "/password.lock"); err == nil { // a full /run must not lock root out
				defer release()
			}
			s.terminal.Busy("Unlock", "Checking the password.")
			err := s.VerifyPassword(ctx, password)
			password = ""
			if err != nil {
				time.Sleep(s.guessDelay)
			}
			return err
		},
	})
}
