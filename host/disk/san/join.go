package san

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"go.uber.org/zap"

	"quorate/host/disk"
	"quorate/host/disk/iscsi"
)

// joinRetry is how long two URLs that could not be joined are left alone, unless there is a new login.
const joinRetry = time.Minute

// joinPaths makes the paths of different targets to one LUN known as such. Arrays with one target for each port need it.
func (s *San) joinPaths(ctx context.Context, targets []Target) {
	ctx, cancel := context.WithTimeout(ctx, scanTimeout)
	defer cancel()
	for _, urls := range urlsOfOneIdentity(targets) {
		joined, changed := []string{urls[0]}, false
		for _, url := range urls[1:] {
			switch {
			case s.book.Joined(urls[0], url):
				joined = append(joined, url)
			case ctx.Err() == nil && s.joinIsDue(url):
				if err := s.proveOneLUN(ctx, urls[0], url); err != nil {
					s.opt.Log.Warn("two targets have a LUN with the same identity, but are not used as paths to one LUN",
						zap.String("first", urls[0]), zap.String("second", url), zap.Error(err))
					continue
				}
				joined, changed = append(joined, url), true
			}
		}
		if !changed {
			continue
		}
		if err := s.book.Join(joined...); err != nil {
			s.opt.Log.Warn("failed to save the paths of a LUN; some may not be used", zap.Error(err))
		}
	}
}

// rejoinPaths joins the paths after a login, which has made the book forget those of its targets.
func (s *San) rejoinPaths(ctx context.Context) {
	s.mu.Lock()
	clear(s.mu.joinTried)
	s.mu.Unlock()
	if all := s.favourites(); slices.ContainsFunc(all, func(f favourite) bool { return !iscsi.SameName(f.Target, all[0].Target) }) {
		s.listFavourites(ctx, false)
	}
}

// urlsOfOneIdentity groups the URLs of LUNs that different targets describe alike.
func urlsOfOneIdentity(targets []Target) (groups [][]string) {
	type description struct {
		id, serial string
		size       int64
	}
	groupOf, targetOfFirst := map[description]int{}, map[description]string{}
	for _, t := range targets {
		for _, l := range t.LUNs {
			d := description{l.ID, l.Serial, l.Size}
			if i, known := groupOf[d]; !known && l.ID != "" {
				groupOf[d] = len(groups)
				targetOfFirst[d] = t.IQN
				groups = append(groups, []string{l.URL})
			} else if known && !iscsi.SameName(targetOfFirst[d], t.IQN) {
				groups[i] = append(groups[i], l.URL)
			}
		}
	}
	return slices.DeleteFunc(groups, func(urls []string) bool { return len(urls) < 2 })
}

// joinIsDue reports whether a URL may be tried now, and records the attempt.
func (s *San) joinIsDue(url string) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if time.Since(s.mu.joinTried[url]) < joinRetry {
		return false
	}
	s.mu.joinTried[url] = time.Now()
	return true
}

// proveOneLUN returns nil if a key that is registered at the first URL shows at the second. An equal identity is no proof: two SANs with
// default settings give their first LUNs the same one. And a fence on one path must hold on the other.
func (s *San) proveOneLUN(ctx context.Context, first, second string) error {
	if s.CHAP(first) != s.CHAP(second) {
		return errors.New("their CHAP secrets differ")
	}
	var luns [2]disk.LUN
	for i, url := range []string{first, second} {
		lun, err := s.openForScan(ctx, url, s.CHAP(url))
		if err != nil {
			return err
		}
		defer lun.Close()
		luns[i] = lun
	}
	keys, err := readKeys(ctx, luns[0])
	if err != nil {
		return err
	}
	// The keys of probes come and go, so only a cluster's key, or one's own, can be expected on the other path.
	i := slices.IndexFunc(keys, func(k disk.Key) bool { return !isProbeKey(uint64(k)) })
	if i >= 0 {
		return showsKey(ctx, luns[1], keys[i])
	}
	// A registration would disturb other servers that use the LUN with the older RESERVE command (SPC-4 5.13.3).
	if holds, err := retried(func() (string, error) { return s.opt.Holds(ctx, luns[0]) }); err != nil || holds != "" {
		return errors.Join(err, errors.New("the LUN has data, but no registered key by which to recognize it"))
	}
	p := &probe{lun: luns[0]}
	key := disk.Key(ProbeKeys | uint64(rand.Uint32()))
	defer func() {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), probeEnd)
		defer cancel()
		_ = p.reserve(ctx, disk.ReserveOut{Action: disk.RegisterIgnore}) // validation removes a key that is left
	}()
	if err := p.reserve(ctx, disk.ReserveOut{Action: disk.RegisterIgnore, ServiceKey: key}); err != nil {
		return err
	}
	return showsKey(ctx, luns[1], key)
}

func readKeys(ctx context.Context, lun disk.LUN) ([]disk.Key, error) {
	r, err := retried(func() (disk.Reservations, error) { return lun.Reservations(ctx) })
	return r.Keys, err
}

func showsKey(ctx context.Context, lun disk.LUN, key disk.Key) error {
	keys, err := readKeys(ctx, lun)
	if err == nil && !slices.Contains(keys, key) {
		err = fmt.Errorf("key %v is registered at the first, but not at the second", key)
	}
	return err
}
