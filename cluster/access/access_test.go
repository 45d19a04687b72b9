package access

import (
	"strings"
	"testing"

	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"

	_ "quorate/cluster/api/apipb"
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
