package console

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"time"

	"connectrpc.com/connect"

	"quorate/cluster/access"
	"quorate/cluster/api/apipb/apipbconnect"
)

// unaryCall is a method of the API, such as service.VmStart.
type unaryCall[Q, R any] = func(service, context.Context, *connect.Request[Q]) (*connect.Response[R], error)

// readWithin makes an API call for a page, with a timeout that is shorter than the page's.
func readWithin[Q, R any](a viewRequest, timeout time.Duration, call unaryCall[Q, R], request *Q) (*R, error) {
	ctx, cancel := context.WithTimeout(a.ctx, timeout)
	defer cancel()
	return message(call(a.api, ctx, connect.NewRequest(request)))
}

// readNow makes an API call for a page or a plan.
func readNow[Q, R any](a viewRequest, call unaryCall[Q, R], request *Q) (*R, error) {
	return message(call(a.api, a.ctx, connect.NewRequest(request)))
}

// reporting returns work that makes one API call, and derives its outcome from the response.
func reporting[Q, R any](call unaryCall[Q, R], request *Q, report func(*R) outcome) work {
	return func(ctx context.Context, api service, _ func(phrase)) (outcome, error) {
		res, err := message(call(api, ctx, connect.NewRequest(request)))
		if err != nil {
			return outcome{}, err
		}
		return report(res), nil
	}
}

// itemNamed returns the item with a name, or nil.
func itemNamed[T interface{ GetName() string }](all []T, name string) (item T) {
	if i := slices.IndexFunc(all, func(x T) bool { return x.GetName() == name }); i >= 0 {
		return all[i]
	}
	return item
}

// rightsKey is the same for all users who get the same responses from the API. It is part of the key of every cache
// that users share.
func (u user) rightsKey() string { return fmt.Sprintf("%d %#v ", u.role, u.grants.All()) }

// nodeClient calls the API for this node alone, as a user.
func (c *Console) nodeClient(u user) apipbconnect.NodeServiceClient {
	who := func(*http.Request) (access.Caller, error) { return u.caller(), nil }
	return apipbconnect.NewNodeServiceClient(&http.Client{Transport: local{access.Guard(c.Cluster.Services(), who)}}, "http://clusterd")
}
