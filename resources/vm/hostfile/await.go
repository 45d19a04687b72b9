package hostfile

import "context"

// Await returns the result of do, or the cause of ctx if that ends first. If do succeeds after that, its value is passed to release,
// which may be nil.
func Await[T any](ctx context.Context, do func() (T, error), release func(T)) (zero T, _ error) {
	type result struct {
		value T
		err   error
	}
	done := make(chan result)
	go func() {
		value, err := do()
		select {
		case done <- result{value, err}:
		case <-ctx.Done():
			if err == nil && release != nil {
				release(value)
			}
		}
	}()
	select {
	case r := <-done:
		return r.value, r.err
	case <-ctx.Done():
		return zero, context.Cause(ctx)
	}
}
