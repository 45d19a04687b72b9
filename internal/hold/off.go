//go:build !holds

package hold

import "context"

// At does nothing in this build.
func At(context.Context, string, string) {}
