package hostfile

import "context"

// Await returns the result of do, or the cause of ctx if that ends first. If do succeeds after that, its value is passed to release,
// which may be nil.
func Await[T any](ctx context.Context, do func() (T, error), release func(T)) (T, error) {
	return AwaitOr(ctx, do, release, func() error { return context.Cause(ctx) })
}

// AwaitOr is like Await, but returns the error of abandoned if ctx ends first.
func AwaitOr[T any](ctx context.Context, do func() (T, error), release func(T), abandoned func() error) (zero T, _ error) {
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
		return zero, abandoned()
	}
}
