package claim

import "context"

type checkKey struct{}

// WithCheck returns a context under which Run calls check as soon as it has a claim on a VM. An error refuses the operation. A claim
// may have waited for another operation, so what was checked before it may be stale.
func WithCheck(ctx context.Context, check func(ctx context.Context, machine string) error) context.Context {
	return context.WithValue(ctx, checkKey{}, check)
}

// afterCheck returns do, preceded by the check of the context.
func afterCheck(machine string, do func(context.Context) error) func(context.Context) error {
	return func(ctx context.Context) error {
		if check, has := ctx.Value(checkKey{}).(func(context.Context, string) error); has {
			if err := check(ctx, machine); err != nil {
				return err
			}
		}
		return do(ctx)
	}
}
