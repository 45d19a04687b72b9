package sim

import "time"

// Shrink searches for the shortest run that reproduces a violation. It ends the run right after the
// violation, and skips faults as long as the same checker fails. After at most budget it returns the best
// options and their result, including the story.
func Shrink(opt Options, found Result, budget time.Duration) (Options, Result) {
	deadline := time.Now().Add(budget)
	opt.Until = found.Violation.At + time.Second
	best := opt
	best.Skip = map[int]bool{}
	for i := range opt.Skip {
		best.Skip[i] = true
	}
	shows := func(o Options) bool {
		r := Run(o)
		if r.Violation == nil || r.Violation.Checker != found.Violation.Checker {
			return false
		}
		best, best.Until = o, r.Violation.At+time.Second
		return true
	}
	if shows(best) { // this can fail if the violation was found at the very end of the run
		for size := found.Faults; size > 0; size /= 2 {
			for at := 0; at < found.Faults && time.Now().Before(deadline); at += size {
				try, more := best, false
				try.Skip = map[int]bool{}
				for i := range best.Skip {
					try.Skip[i] = true
				}
				for i := at; i < min(at+size, found.Faults); i++ {
					more = more || !try.Skip[i]
					try.Skip[i] = true
				}
				if more {
					shows(try)
				}
			}
		}
	} else {
		best = opt
		best.Until = 0
	}
	best.Story = true
	return best, Run(best)
}
