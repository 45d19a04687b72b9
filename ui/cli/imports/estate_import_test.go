package imports

import (
	"context"
	"errors"
	"io"
	"syscall"
	"testing"

	"connectrpc.com/connect"

	"quorate/cluster/api/apipb"
	"quorate/cluster/api/apipb/apipbconnect"
	"quorate/cluster/client"
	"quorate/ui/cli/kit"
)

// estatesFailingOnce reports a finished import from the second call on.
type estatesFailingOnce struct {
	apipbconnect.EstateServiceClient
	err error
}

func (e *estatesFailingOnce) EstateShow(context.Context, *connect.Request[apipb.EstateEmpty]) (*connect.Response[apipb.EstateInfo], error) {
	if err := e.err; err != nil {
		e.err = nil
		return nil, err
	}
	return connect.NewResponse(&apipb.EstateInfo{Import: &apipb.EstateImportInfo{State: "done"}}), nil
}

func TestWaitForAnImportOutlastsAnOutage(t *testing.T) {
	refusal := connect.NewWireError(connect.CodePermissionDenied, errors.New("the certificate is revoked"))
	for name, c := range map[string]struct {
		first, want error
		interrupted bool
	}{
		"no leader":      {first: connect.NewWireError(connect.CodeUnavailable, errors.New("no leader"))},
		"reset":          {first: connect.NewError(connect.CodeCanceled, syscall.ECONNRESET)},
		"clusterd stops": {first: connect.NewWireError(connect.CodeCanceled, context.Canceled)},
		"refusal":        {first: refusal, want: refusal},
		"Ctrl+C":         {first: connect.NewError(connect.CodeCanceled, context.Canceled), interrupted: true, want: context.Canceled},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			ctx, cancel := context.WithCancel(t.Context())
			defer cancel()
			if c.interrupted {
				cancel()
			}
			a := &kit.App{Out: io.Discard}
			run, err := awaitEstate(ctx, a, &client.Client{Estates: &estatesFailingOnce{err: c.first}})
			if !errors.Is(err, c.want) || err == nil && run.GetState() != "done" {
				t.Errorf("awaitEstate = %v, %v; want the error %v", run, err, c.want)
			}
		})
	}
}
