package history

import (
	"cmp"
	"context"
	"slices"
	"time"

	"quorate/cluster/api/apipb"
	"quorate/cluster/rules/series"
)

// The limits of one call between nodes.
const (
	maxListed  = 10_000  // frames in a list; a segment that has begun is completed
	maxFetched = 1000    // frames in a request
	maxBatch   = 2 << 20 // bytes in a response; a frame that has begun is completed
	// callTimeout is longer than the other node's own limit, so that its error arrives.
	callTimeout = readTimeout + 5*time.Second
)

// Peer makes the calls of another node's HistoryService.
type Peer interface {
	List(context.Context, *apipb.HistoryListRequest) (*apipb.HistoryFrames, error)
	Fetch(context.Context, *apipb.HistoryFrames) (*apipb.HistoryFrames, error)
}

func periodFrom(tier uint32, number int64) (p series.Period, valid bool) {
	p = series.Period{Tier: series.Tier(min(tier, 255)), Number: number}
	return p, isValid(p)
}

func (f *frameInfo) describe() *apipb.HistoryFrame {
	return &apipb.HistoryFrame{Tier: uint32(f.period.Tier), Period: f.period.Number, Node: f.node, Minutes: f.minutes}
}

// List describes the frames of the requested segments whose digest differs, and says how many of the segments it has compared.
func (s *Store) List(_ context.Context, r *apipb.HistoryListRequest) (*apipb.HistoryFrames, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	res := &apipb.HistoryFrames{}
	for _, asked := range r.Segments {
		if len(res.Frames) >= maxListed {
			break
		}
		res.Handled++
		p, valid := periodFrom(asked.Tier, asked.Period)
		seg := s.segments[segmentID(p)]
		if !valid || seg == nil || seg.digest == asked.Digest {
			continue
		}
		for _, frames := range seg.frames {
			for _, f := range frames {
				res.Frames = append(res.Frames, f.describe())
			}
		}
	}
	return res, nil
}

// Fetch returns the requested frames that it has, and says how many of the requests it has handled.
func (s *Store) Fetch(ctx context.Context, r *apipb.HistoryFrames) (*apipb.HistoryFrames, error) {
	return reading(ctx, s, func(_ context.Context, reader *frameReader) *apipb.HistoryFrames {
		res, size := &apipb.HistoryFrames{}, 0
		for _, asked := range r.Frames {
			if size >= maxBatch {
				break
			}
			res.Handled++
			f, found := s.find(asked)
			if !found {
				continue
			}
			if frame, intact := reader.read(f); intact {
				sent := f.describe()
				sent.Samples = slices.Clone(frame)
				res.Frames = append(res.Frames, sent)
				size += len(frame)
			}
		}
		return res
	})
}

func (s *Store) find(asked *apipb.HistoryFrame) (f frameInfo, found bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	p, valid := periodFrom(asked.Tier, asked.Period)
	if !valid || s.frameLocked(p, asked.Node) == nil {
		return f, false
	}
	return *s.frameLocked(p, asked.Node), true
}

// wantedSegments returns the segments that this store should have, with their digests. The latest of each tier are first, so that a new
// node soon has the present.
func (s *Store) wantedSegments(now time.Time) (wanted []*apipb.HistorySegment) {
	s.mu.Lock()
	defer s.mu.Unlock()
	ages := map[*apipb.HistorySegment]int{}
	for _, t := range series.Tiers {
		var limit time.Time
		if s.size > s.maxSize/10*9 { // older segments were deleted for their size, and would be again
			limit = s.oldestLocked(t, now)
		}
		id := segmentOf(t.At(now.Add(maxAhead)))
		for age := 0; id.Number >= 0 && id.isCurrent(now); age++ {
			segment := &apipb.HistorySegment{Tier: uint32(t), Period: id.Number}
			if seg := s.segments[id]; seg != nil {
				segment.Digest = seg.digest
			}
			wanted, ages[segment] = append(wanted, segment), age
			if !id.first().Start().After(limit) {
				break
			}
			id.Number -= segmentPeriods
		}
	}
	slices.SortStableFunc(wanted, func(a, b *apipb.HistorySegment) int { return cmp.Compare(ages[a], ages[b]) })
	return wanted
}

// lacking returns those of another node's frames that this store should copy now.
func (s *Store) lacking(frames []*apipb.HistoryFrame, now time.Time) []*apipb.HistoryFrame {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.DeleteFunc(frames, func(f *apipb.HistoryFrame) bool {
		p, valid := periodFrom(f.Tier, f.Period)
		return !valid || !segmentOf(p).isCurrent(now) || time.Duration(f.Minutes) > p.Tier.Step()/time.Minute ||
			!s.lacksLocked(p, f.Node, f.Minutes)
	})
}

// hasBacklog reports whether copies would soon displace this node's own frames from memory.
func (s *Store) hasBacklog() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.pendingSize > maxPending/2
}

// CopyFrom copies the frames that another node has and this store lacks. It leaves the rest to the next call if the disk is too slow.
func (s *Store) CopyFrom(ctx context.Context, peer Peer, now time.Time) error {
	select {
	case <-s.loaded:
	default:
		return nil
	}
	for wanted := s.wantedSegments(now); len(wanted) > 0 && !s.hasBacklog(); {
		listing, cancel := context.WithTimeout(ctx, callTimeout)
		list, err := peer.List(listing, &apipb.HistoryListRequest{Segments: wanted})
		cancel()
		if err != nil {
			return err
		}
		if err := s.fetchFrom(ctx, peer, s.lacking(list.Frames, now), now); err != nil {
			return err
		}
		wanted = afterHandled(wanted, list)
	}
	return nil
}

func (s *Store) fetchFrom(ctx context.Context, peer Peer, frames []*apipb.HistoryFrame, now time.Time) error {
	for len(frames) > 0 && !s.hasBacklog() {
		fetching, cancel := context.WithTimeout(ctx, callTimeout)
		res, err := peer.Fetch(fetching, &apipb.HistoryFrames{Frames: frames[:min(len(frames), maxFetched)]})
		cancel()
		if err != nil {
			return err
		}
		for _, f := range s.lacking(res.Frames, now) {
			p, _ := periodFrom(f.Tier, f.Period)
			s.addFrame(p, f.Node, f.Minutes, f.Samples)
		}
		frames = afterHandled(frames, res)
	}
	return nil
}

// afterHandled returns the requests that a response has not handled. It always removes one, so that a loop over them ends.
func afterHandled[T any](requests []T, res *apipb.HistoryFrames) []T {
	return requests[min(len(requests), max(1, int(res.Handled))):]
}
