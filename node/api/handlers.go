package api

import (
	"context"
	"errors"
	"net/http"
	"strings"

	"connectrpc.com/connect"
	"google.golang.org/protobuf/reflect/protoreflect"

	"quorate/cluster/api/apipb"
	"quorate/cluster/api/apipb/apipbconnect"
	"quorate/internal/bounded"
	"quorate/internal/catalog"
	"quorate/internal/rpcerr"
	"quorate/node/api/limit"
	"quorate/node/imports/estate"
	"quorate/node/link/peer"
	"quorate/node/localdb"
	"quorate/node/member"
	"quorate/node/noded/keeperpb/keeperpbconnect"
)

// Services returns the handler for all of clusterd's services. access.Guard decides who may call what.
func (h *API) Services() http.Handler {
	mux := http.NewServeMux()
	enrolPath, enrol := apipbconnect.NewEnrolmentServiceHandler(peer.LimitEnrolment(h.Enrolment), bounded.Requests(maxEnrolRequest),
		connect.WithInterceptors(rpcerr.Codes{}, limit.Interceptor{}))
	mux.Handle(enrolPath, http.MaxBytesHandler(enrol, maxEnrolRequest))
	loginPath, login := apipbconnect.NewLoginServiceHandler(accountService{h}, bounded.Requests(maxEnrolRequest),
		connect.WithInterceptors(rpcerr.Codes{}, limit.Interceptor{}, errorCodes()))
	mux.Handle(loginPath, http.MaxBytesHandler(login, maxEnrolRequest))
	opts := h.options()
	mux.Handle(apipbconnect.NewAccountServiceHandler(accountService{h}, opts))
	mux.Handle(apipbconnect.NewNodeServiceHandler(h, opts))
	mux.Handle(apipbconnect.NewClusterServiceHandler(h, opts))
	mux.Handle(apipbconnect.NewInventoryServiceHandler(inventoryService{h}, opts))
	mux.Handle(apipbconnect.NewHealthServiceHandler(healthService{h}, opts))
	mux.Handle(apipbconnect.NewHistoryServiceHandler(historyService{h}, opts))
	mux.Handle(apipbconnect.NewRehearsalServiceHandler(rehearsalService{h}, opts))
	mux.Handle(apipbconnect.NewSpaceServiceHandler(spaceService{h}, opts))
	mux.Handle(apipbconnect.NewRecordServiceHandler(recordService{h}, opts))
	mux.Handle(apipbconnect.NewFailoverServiceHandler(h.Sites, opts))
	mux.Handle(apipbconnect.NewNotificationServiceHandler(notificationService{h}, opts))
	mux.Handle(apipbconnect.NewOwnerServiceHandler(ownerService{h}, opts))
	mux.Handle(apipbconnect.NewSetupServiceHandler(setupService{h}, opts))
	mux.Handle(apipbconnect.NewServerServiceHandler(serverService{h}, opts))
	mux.Handle(apipbconnect.NewApplianceServiceHandler(applianceService{h.Appliance}, opts))
	mux.Handle(apipbconnect.NewCertificateServiceHandler(certificateService{h}, opts))
	mux.Handle(apipbconnect.NewNetworkPlanServiceHandler(networkPlanService{h.Networks, h}, opts))
	mux.Handle(apipbconnect.NewEstateServiceHandler(estate.Handlers{Member: h.withTasks, Readings: &h.readings}, opts))
	mux.Handle(apipbconnect.NewQuotaServiceHandler(quotaService{h}, opts))
	mux.Handle(apipbconnect.NewRemovalServiceHandler(removalService{h}, opts))
	mux.Handle(apipbconnect.NewUploadServiceHandler(uploadService{h}, opts))
	mux.Handle(keeperpbconnect.NewLeaseServiceHandler(h.Leases, bounded.Requests(bounded.Request)))
	return recordedServices{mux, h}
}

// ErrUnjoined is the error of most requests on a node that is not in a cluster.
var ErrUnjoined = connect.NewError(connect.CodeFailedPrecondition,
	catalog.NotInACluster.Err())

// member returns this node's running membership, or an error that explains why there is none.
func (h *API) member() (*member.Member, error) {
	m, fault := h.Joined()
	switch {
	case m != nil:
		return m, nil
	case fault != nil:
		return nil, connect.NewError(connect.CodeUnavailable, fault)
	}
	return nil, ErrUnjoined
}

// current returns this node's running membership, or nil.
func (h *API) current() *member.Member {
	m, _ := h.Joined()
	return m
}

// withErrorCode gives the cluster's errors the RPC codes by which clients distinguish them.
func withErrorCode(err error) error {
	var ce *connect.Error
	if err == nil {
		return nil
	} else if errors.As(err, &ce) {
		if _, whole := err.(*connect.Error); whole { //nolint:errorlint // is it wrapped?
			return err
		}
		// Keep the context that was wrapped around the connect error.
		out := connect.NewError(ce.Code(), rpcerr.TextOf(err).Err())
		for _, d := range ce.Details() {
			out.AddDetail(d)
		}
		return out
	}
	var q *localdb.QuorumError
	if errors.As(err, &q) {
		ce = connect.NewError(connect.CodeUnavailable, err)
		if d, derr := connect.NewErrorDetail(&apipb.QuorumLost{
			Have: int32(q.Have), Needed: int32(q.Needed), Total: int32(q.Total),
		}); derr == nil {
			ce.AddDetail(d)
		}
		return ce
	}
	var r *localdb.RefusedError
	if errors.As(err, &r) {
		return connect.NewError(refusalCodes[r.Code], err)
	}
	if errors.Is(err, context.DeadlineExceeded) {
		if step, wrapped := strings.CutSuffix(err.Error(), ": "+context.DeadlineExceeded.Error()); wrapped {
			err = catalog.TimedOut.Err(step)
		}
		return connect.NewError(connect.CodeDeadlineExceeded, err)
	}
	return connect.NewError(connect.CodeUnknown, err)
}

const (
	// compressFrom is the minimum size of a compressed response, in bytes. Compressing smaller ones costs
	// more than it saves.
	compressFrom = 4 << 10
	// maxEnrolRequest is the maximum size of an unauthenticated request, in bytes. Such a request has two
	// nonces and a proof of 32 bytes each, or a password and a signing request.
	maxEnrolRequest = 16 << 10
)

func (h *API) options() connect.HandlerOption {
	return connect.WithHandlerOptions(
		connect.WithInterceptors(rpcerr.Codes{}, limit.Interceptor{}),
		connect.WithInterceptors(tagFilter{h}, errorCodes(), naming{h}, recording{h}, tagChecks{h}, connect.UnaryInterceptorFunc(h.privileged)),
		connect.WithCompressMinBytes(compressFrom),
		connect.WithConditionalHandlerOptions(func(s connect.Spec) []connect.HandlerOption {
			return []connect.HandlerOption{bounded.Requests(maxRequest(s.Schema.(protoreflect.MethodDescriptor)))}
		}),
		connect.WithInterceptors(streamLimits{h}))
}

// maxRequest returns the maximum size of a call's request, in bytes. It is larger than usual if the request carries a file, which
// grows by a third as JSON.
func maxRequest(call protoreflect.MethodDescriptor) int {
	if file := limit.LargestField(call.Input()); file > bounded.Request {
		return file + file/2
	}
	return bounded.Request
}

// errorCodes returns an interceptor that applies withErrorCode to every handler.
func errorCodes() connect.Interceptor { return codesInterceptor{} }

type codesInterceptor struct{}

// WrapUnary implements connect.Interceptor.
func (codesInterceptor) WrapUnary(next connect.UnaryFunc) connect.UnaryFunc {
	return func(ctx context.Context, r connect.AnyRequest) (connect.AnyResponse, error) {
		res, err := next(ctx, r)
		return res, withErrorCode(err)
	}
}

// WrapStreamingClient implements connect.Interceptor.
func (codesInterceptor) WrapStreamingClient(next connect.StreamingClientFunc) connect.StreamingClientFunc {
	return next
}

// WrapStreamingHandler implements connect.Interceptor.
func (codesInterceptor) WrapStreamingHandler(next connect.StreamingHandlerFunc) connect.StreamingHandlerFunc {
	return func(ctx context.Context, conn connect.StreamingHandlerConn) error {
		return withErrorCode(next(ctx, conn))
	}
}
