package san

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"quorate/host/disk"
	"quorate/host/disk/iscsi"
)

const (
	// scanTimeout bounds the listing of one target with its LUNs.
	scanTimeout = 15 * time.Second
	// scanCommand is how long one command of a scan may take.
	scanCommand = 5 * time.Second
	// scansAtOnce bounds the sessions that a scan has open at a time.
	scansAtOnce = 4
)

// scan is one target to be listed.
type scan struct {
	favourite
	portals []string
	kept    bool
}

func (s *San) list(ctx context.Context, holds bool) []Target {
	return s.withKernel(ctx, s.listFavourites(ctx, holds), holds)
}

func (s *San) listFavourites(ctx context.Context, holds bool) []Target {
	var scans []scan
	for _, f := range s.favourites() {
		scans = append(scans, scan{f, []string{f.Portal}, true})
	}
	targets := s.scanAll(ctx, scans, holds)
	s.joinPaths(ctx, targets)
	return targets
}

// scanAll lists targets, several at once, in the order given.
func (s *San) scanAll(ctx context.Context, scans []scan, holds bool) []Target {
	out := make([]Target, len(scans))
	slots := make(chan struct{}, scansAtOnce)
	var wg sync.WaitGroup
	for i, sc := range scans {
		wg.Go(func() {
			slots <- struct{}{}
			defer func() { <-slots }()
			out[i] = s.scanOne(ctx, sc, holds)
		})
	}
	wg.Wait()
	return out
}

func (s *San) scanOne(ctx context.Context, sc scan, holds bool) Target {
	ctx, cancel := context.WithTimeout(ctx, scanTimeout)
	defer cancel()
	t := Target{IQN: sc.Target, Portals: sc.portals, Favourite: sc.kept}
	var faults []error
	infos, err := iscsi.List(ctx, iscsi.Options{
		Portal: sc.Portal, Target: sc.Target, InitiatorName: s.name, Purpose: "scan", CHAP: sc.CHAP.chap(), Timeout: scanCommand, Log: s.opt.Log,
	})
	if err != nil {
		faults = append(faults, err)
	}
	for _, info := range infos {
		l := LUN{Info: info}
		if holds {
			if l.Holds, err = s.holds(ctx, info.URL, sc.CHAP); err != nil {
				l.Holds = "unreadable"
				faults = append(faults, err)
			}
		}
		t.LUNs = append(t.LUNs, l)
	}
	if err := errors.Join(faults...); err != nil {
		t.Error = strings.ReplaceAll(err.Error(), "\n", "; ")
	}
	return t
}

var scansBegun atomic.Uint64

// openForScan opens a LUN at one portal, on a session that ends no other.
func (s *San) openForScan(ctx context.Context, url string, chap iscsi.CHAP) (disk.LUN, error) {
	return iscsi.Open(ctx, iscsi.Options{
		URL: url, InitiatorName: s.name, Purpose: fmt.Sprintf("scan/%d/%d", os.Getpid(), scansBegun.Add(1)),
		CHAP: chap, Timeout: scanCommand, Log: s.opt.Log,
	})
}

// holds identifies the contents of a LUN.
func (s *San) holds(ctx context.Context, url string, c secret) (string, error) {
	lun, err := s.openForScan(ctx, url, c.chap())
	if err != nil {
		return "", err
	}
	defer lun.Close()
	return retried(func() (string, error) { return s.opt.Holds(ctx, lun) })
}

// attentions bounds how often a command is repeated after a unit attention.
const attentions = 4

// retried calls do, and retries after unit attentions.
func retried[T any](do func() (T, error)) (T, error) {
	var v T
	var err error
	for range attentions {
		v, err = do()
		if _, ok := errors.AsType[*disk.AttentionError](err); !ok {
			break
		}
	}
	return v, err
}

// unique lists the LUNs of targets, each once by its identity.
func unique(targets []Target) ([]LUN, error) {
	var out []LUN
	var faults []error
	seen := map[string]bool{}
	for _, t := range targets {
		if t.Error != "" {
			faults = append(faults, fmt.Errorf("target %s: %s", t.IQN, t.Error))
		}
		for _, l := range t.LUNs {
			id := l.ID
			if id == "" {
				id = l.URL
			}
			if !seen[id] {
				seen[id] = true
				out = append(out, l)
			}
		}
	}
	slices.SortFunc(out, func(a, b LUN) int { return strings.Compare(a.URL, b.URL) })
	return out, errors.Join(faults...)
}
