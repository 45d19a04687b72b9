package access

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"

	"quorate/cluster/api/apipb/apipbconnect"
	_ "quorate/node/noded/keeperpb"
)

// TestEveryRPCSaysWhoMayCallIt checks that every RPC has an access rule, without which it would be denied to
// everyone.
func TestEveryRPCSaysWhoMayCallIt(t *testing.T) {
	count := 0
	protoregistry.GlobalFiles.RangeFiles(func(f protoreflect.FileDescriptor) bool {
		for i := range f.Services().Len() {
			service := f.Services().Get(i)
			for j := range service.Methods().Len() {
				method := service.Methods().Get(j)
				count++
				allowed, known := callersOf("/" + string(service.FullName()) + "/" + string(method.Name()))
				if !known {
					t.Errorf("callersOf does not know the RPC %s", method.FullName())
				}
				user := (Caller{Role: Administrator}).allowedBy(allowed)
				if !user && !allowed.GetCreator() && !allowed.GetNode() && !allowed.GetRoot() {
					t.Errorf("%s has no access rule: declare its allowed callers in %s, as in `option (allow) = { root: true }`",
						method.FullName(), f.Path())
				}
				if allowed.GetReader() && (allowed.GetOperator() || allowed.GetAdministrator()) || allowed.GetOperator() && allowed.GetAdministrator() {
					t.Errorf("%s allows several user roles: in %s, name only the lowest role that may call it", method.FullName(), f.Path())
				}
				if service.Name() == "ClusterService" && !user && !strings.Contains(allowed.GetRefusal(), "run `clusterctl ") {
					t.Errorf("%s is not for administrators: say in its `refusal` what to run instead", method.FullName())
				}
			}
		}
		return true
	})
	if count < 100 {
		t.Errorf("found %d RPCs, want at least 100", count)
	}
}

type deadlineRecorder struct {
	http.ResponseWriter
	isLifted bool
}

func (r *deadlineRecorder) SetReadDeadline(at time.Time) error {
	r.isLifted = at.IsZero()
	return nil
}

func TestOnlyAllowedStreamsMayBeReadWithoutLimit(t *testing.T) {
	for _, c := range []struct {
		procedure string
		role      Role
		want      bool
	}{
		{apipbconnect.ClusterServiceMediaAddProcedure, Administrator, true},
		{apipbconnect.ClusterServiceMediaAddProcedure, Stranger, false},
		{apipbconnect.ClusterServiceStatusProcedure, Administrator, false},
	} {
		w := &deadlineRecorder{ResponseWriter: httptest.NewRecorder()}
		guard := Guard(http.NotFoundHandler(), func(*http.Request) (Caller, error) { return Caller{Role: c.role}, nil })
		guard.ServeHTTP(w, httptest.NewRequest(http.MethodPost, c.procedure, nil))
		if w.isLifted != c.want {
			t.Errorf("%s as %v: the deadline was lifted: %v, want %v", c.procedure, c.role, w.isLifted, c.want)
		}
	}
}
