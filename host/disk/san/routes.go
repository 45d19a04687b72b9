package san

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"quorate/host/disk/iscsi"
	"quorate/host/disk/kernel"
)

// portalTimeout is how long a further portal may take to list its LUNs, to count as a path.
const portalTimeout = 2 * time.Second

// compareRoutes returns the kernel's LUNs that iSCSI does not reach, or reaches by one path while the kernel has
// several. For each of the others it returns a line that says how to use it anyway.
func (s *San) compareRoutes(ctx context.Context, luns []kernel.LUN, targets []Target) (better []kernel.LUN, passedOver []string) {
	listed, _ := unique(targets)
	pathsTo := sync.OnceValue(func() map[string]int { return s.countPaths(ctx, targets) })
	for _, k := range luns {
		i := slices.IndexFunc(listed, func(l LUN) bool { return l.ID == k.ID })
		if i < 0 || k.Paths() > 1 && pathsTo()[k.ID] < 2 {
			better = append(better, k)
			continue
		}
		passedOver = append(passedOver, fmt.Sprintf("%s: the same LUN is offered as %s. To use the kernel's device instead, name it: "+
			"`clusterctl disk add %[1]s`", k.URL, listed[i].URL))
	}
	return better, passedOver
}

// countPaths returns the number of portals that lead to each LUN of the targets, by its identity. It asks the
// portals that the listing has not, because a target also names those on networks that this node does not reach.
func (s *San) countPaths(ctx context.Context, targets []Target) map[string]int {
	ctx, cancel := context.WithTimeout(ctx, portalTimeout)
	defer cancel()
	paths, asked := map[string]int{}, map[[2]string]bool{}
	for _, t := range targets {
		for _, l := range t.LUNs {
			paths[l.ID]++
		}
		for _, portal := range t.Portals {
			asked[[2]string{t.IQN, portal}] = true
		}
	}
	var mu sync.Mutex
	var wg sync.WaitGroup
	for _, t := range targets {
		for _, portal := range s.book.Portals(t.IQN) {
			if asked[[2]string{t.IQN, portal}] {
				continue
			}
			asked[[2]string{t.IQN, portal}] = true
			wg.Go(func() {
				infos, _ := iscsi.List(ctx, iscsi.Options{ // a portal that fails is not a path
					Portal: portal, Target: t.IQN, InitiatorName: s.name, Purpose: "scan", CHAP: s.secretFor(t.IQN, iscsi.CHAP{}).chap(), Log: s.opt.Log,
				})
				mu.Lock()
				defer mu.Unlock()
				for _, info := range infos {
					paths[info.ID]++
				}
			})
		}
	}
	wg.Wait()
	return paths
}
