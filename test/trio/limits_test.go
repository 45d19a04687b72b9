package trio

import (
	"context"
	"errors"
	"fmt"
	"net"
	"runtime"
	"strings"
	"testing"
	"time"

	"connectrpc.com/connect"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	"quorate/cluster/api/apipb"
	"quorate/cluster/client"
	"quorate/internal/bounded"
	"quorate/internal/message/messagepb"
	"quorate/node/api/limit"
)

// These caps are far above what a call needs, and far below what a cost that grows with the square of an input would need.
const (
	callTime = 30 * time.Second
	// callMemory is how many bytes the client and all nodes together may allocate for one call.
	callMemory = 512 << 20
	// maxError is the length of the longest error, in bytes.
	maxError = 17 << 10
)

// TestLargestRequests sends each call its largest input, one field at a time, and ten times that. It is not parallel, because it
// counts the allocations of the process.
func TestLargestRequests(t *testing.T) {
	withoutDNS(t)
	c := Start(t)
	n := c.Nodes[0]
	c.Machine(n, "web")
	for _, r := range allRPCs(n.Root()) {
		for _, path := range limitedFields(r.Input(), nil) {
			for _, factor := range []int{1, 10} {
				for _, request := range largeRequests(r, path, factor) {
					what := fmt.Sprintf("%s with %d times the limit of %s", r.Name(), factor, path[len(path)-1].Name())
					checkLargeCall(t, n.Root(), r, request, what, factor > 1)
				}
			}
		}
	}
	for _, node := range c.Status(n).Nodes {
		if node.State != "up" && node.State != "draining" && node.State != "drained" {
			t.Errorf("%s is %s after the calls", node.Name, node.State)
		}
	}
}

// withoutDNS makes every lookup of a name fail without a query, until the test ends.
func withoutDNS(t *testing.T) {
	before := net.DefaultResolver
	t.Cleanup(func() { net.DefaultResolver = before })
	net.DefaultResolver = &net.Resolver{
		PreferGo: true,
		Dial:     func(context.Context, string, string) (net.Conn, error) { return nil, errors.ErrUnsupported },
	}
}

func checkLargeCall(t *testing.T, cl *client.Client, r rpc, request proto.Message, what string, tooLarge bool) {
	ctx, cancel := context.WithTimeout(t.Context(), callTime)
	defer cancel()
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	_, err := r.call(ctx, cl, request)
	runtime.ReadMemStats(&after)
	refusal := connect.CodeOf(err)
	switch {
	case ctx.Err() != nil:
		t.Errorf("%s: no response within %v", what, callTime)
	case after.TotalAlloc-before.TotalAlloc > callMemory:
		t.Errorf("%s: %d MiB were allocated", what, (after.TotalAlloc-before.TotalAlloc)>>20)
	case err != nil && len(err.Error()) > maxError:
		t.Errorf("%s: the error has %d bytes", what, len(err.Error()))
	case err != nil && strings.Contains(strings.ToLower(err.Error()), strings.Repeat("a", 300)):
		t.Errorf("%s: the error quotes the whole input: %.200s", what, err)
	case refusal == connect.CodePermissionDenied && !r.allowed().Root:
	case tooLarge && refusal != connect.CodeResourceExhausted && !strings.Contains(fmt.Sprint(err), "but may have at most"):
		t.Errorf("%s = %.200v, want it refused for its size", what, err)
	case !tooLarge && strings.Contains(fmt.Sprint(err), "but may have at most"):
		t.Errorf("%s = %.200v, want it to reach the handler", what, err)
	}
}

// limitedFields returns the path to each string and list of a request.
func limitedFields(d protoreflect.MessageDescriptor, above []protoreflect.FieldDescriptor) (paths [][]protoreflect.FieldDescriptor) {
	for i := range d.Fields().Len() {
		f := d.Fields().Get(i)
		path := append(above[:len(above):len(above)], f)
		if limit.Bytes(f) > 0 || limit.Items(f) > 0 {
			paths = append(paths, path)
		}
		if f.Message() != nil && !f.IsMap() && !messagepb.IsCoded(f) {
			paths = append(paths, limitedFields(f.Message(), path)...)
		}
	}
	return paths
}

// largeRequests returns requests in which one field has a multiple of its limits: one with long strings, and one with a long list.
func largeRequests(r rpc, path []protoreflect.FieldDescriptor, factor int) (requests []proto.Message) {
	f := path[len(path)-1]
	build := func(items, size int) {
		request, _ := r.about("web")
		if factor == 1 && stopsTheCluster(request) {
			return
		}
		m := request.ProtoReflect()
		for _, outer := range path[:len(path)-1] {
			if outer.IsList() {
				m = m.Mutable(outer).List().AppendMutable().Message()
			} else {
				m = m.Mutable(outer).Message()
			}
		}
		fill(m, f, items, size)
		requests = append(requests, request)
	}
	if limit.Bytes(f) > bounded.Request {
		return nil // a file, whose parser has tests of its own
	}
	// The whole request must stay below its own limit, or it would not reach a handler.
	const payload = bounded.Request - 64<<10
	if size := limit.Bytes(f); size > 0 {
		build(max(1, min(limit.Items(f), payload/(2*size))), factor*min(size, payload))
	}
	if items := limit.Items(f); items > 0 {
		const shortName = 12
		build(factor*items, shortName)
	}
	return requests
}

// stopsTheCluster reports whether a request succeeds with any text, and would end or disturb the calls that follow it.
func stopsTheCluster(request proto.Message) bool {
	switch request.(type) {
	case *apipb.ShutdownRequest, *apipb.UpdateRunRequest:
		return true
	}
	return false
}

// fill gives a field different values of the given size.
func fill(m protoreflect.Message, f protoreflect.FieldDescriptor, items, size int) {
	value := func(of protoreflect.FieldDescriptor, i int) protoreflect.Value {
		// The semicolon makes the text invalid as a name or an address, so that no call reaches for a host.
		suffix := fmt.Sprintf(";%d", i)
		text := strings.Repeat("a", size-len(suffix)) + suffix
		switch of.Kind() {
		case protoreflect.StringKind:
			return protoreflect.ValueOfString(text)
		case protoreflect.BytesKind:
			return protoreflect.ValueOfBytes([]byte(text))
		case protoreflect.Uint32Kind:
			return protoreflect.ValueOfUint32(uint32(i))
		}
		return protoreflect.ValueOfUint64(uint64(i))
	}
	m.Clear(f)
	for i := range items {
		switch {
		case f.IsMap():
			m.Mutable(f).Map().Set(value(f.MapKey(), i).MapKey(), value(f.MapValue(), i))
		case f.IsList() && f.Message() != nil:
			m.Mutable(f).List().AppendMutable()
		case f.IsList():
			m.Mutable(f).List().Append(value(f, i))
		default:
			m.Set(f, value(f, i))
		}
	}
}
