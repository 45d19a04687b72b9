package volume

// Parallel calls do for each number from 0 to n-1, in any order and possibly concurrently. It returns when no
// call is in progress. After an error it may omit the remaining calls, and returns one of the errors. This
// package starts no goroutines, so its caller decides how much I/O is in flight.
type Parallel func(n int, do func(i int) error) error

// leavesPerTask is how many leaves one call of a Parallel reads or writes with the same buffer.
const leavesPerTask = 16

// forLeaves calls do for each number from 0 to n-1, with a buffer of BlockSize bytes. The calls are
// sequential if the volume has no Parallel.
func (v *Volume) forLeaves(n int, do func(i int, buf []byte) error) error {
	forRange := func(from, to int) error {
		buf := make([]byte, BlockSize)
		for i := from; i < to; i++ {
			if err := do(i, buf); err != nil {
				return err
			}
		}
		return nil
	}
	if v.parallel == nil || n <= leavesPerTask {
		return forRange(0, n)
	}
	return v.parallel((n+leavesPerTask-1)/leavesPerTask, func(task int) error {
		return forRange(task*leavesPerTask, min(n, (task+1)*leavesPerTask))
	})
}
