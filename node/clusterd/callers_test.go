package clusterd

import (
	"bytes"
	"context"
	"crypto/tls"
	"errors"
	"io"
	"net"
	"net/http"
	"strings"
	"testing"

	"connectrpc.com/connect"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	"quorate/cluster"
	"quorate/cluster/access/accesspb"
	"quorate/cluster/api/apipb"
	"quorate/cluster/api/apipb/apipbconnect"
	"quorate/cluster/trust"
	"quorate/node/link/peer"
	"quorate/node/noded/keeperpb"
)

// soleMember returns the only member of a new cluster.
func soleMember(t *testing.T) *Node {
	t.Helper()
	n := startUnjoinedNode(t, t.TempDir())
	if err := n.Found(t.Context(), "c", cluster.Format); err != nil {
		t.Fatal(err)
	}
	if err := n.current().admin.WaitLeader(t.Context()); err != nil {
		t.Fatal(err)
	}
	return n
}

// dialling returns an HTTP client that connects with dial.
func dialling(t *testing.T, dial func(context.Context) (net.Conn, error)) *http.Client {
	tr := &http.Transport{ForceAttemptHTTP2: true}
	tr.DialContext = func(ctx context.Context, _, _ string) (net.Conn, error) { return dial(ctx) }
	tr.DialTLSContext = tr.DialContext
	t.Cleanup(tr.CloseIdleConnections)
	return &http.Client{Transport: tr}
}

func overTLS(t *testing.T, n *Node, config *tls.Config) *http.Client {
	return dialling(t, func(ctx context.Context) (net.Conn, error) {
		return (&tls.Dialer{Config: config}).DialContext(ctx, "tcp", n.opt.Listen)
	})
}

// asAdministrator returns a client that connects to a member as a remote administrator.
func asAdministrator(t *testing.T, n *Node) *http.Client {
	t.Helper()
	file, err := n.api.ConfigExport(t.Context(), connect.NewRequest(&apipb.ConfigExportRequest{User: "anna"}))
	if err != nil {
		t.Fatal(err)
	}
	return withFile(t, n, file.Msg)
}

// asUser returns a client that connects to a member as a remote user with the given role.
func asUser(t *testing.T, n *Node, name, role string) *http.Client {
	t.Helper()
	file, err := n.api.UserAdd(t.Context(), connect.NewRequest(&apipb.UserAddRequest{User: name, Role: role}))
	if err != nil {
		t.Fatal(err)
	}
	return withFile(t, n, file.Msg)
}

func withFile(t *testing.T, n *Node, file *apipb.ConfigExportResponse) *http.Client {
	t.Helper()
	pair, err := tls.X509KeyPair(file.Certificate, file.Key)
	if err != nil {
		t.Fatal(err)
	}
	config := &tls.Config{
		MinVersion: tls.VersionTLS13, InsecureSkipVerify: true, NextProtos: []string{peer.ALPNHTTP2}, Certificates: []tls.Certificate{pair},
	}
	return overTLS(t, n, config)
}

func asRoot(t *testing.T, n *Node) *http.Client {
	return dialling(t, func(ctx context.Context) (net.Conn, error) {
		return (&net.Dialer{}).DialContext(ctx, "unix", n.opt.SocketPath())
	})
}

// ask calls an RPC with an invalid body, and returns the status and body of the response.
func ask(t *testing.T, c *http.Client, url, token string, streams bool) string {
	t.Helper()
	r, err := http.NewRequestWithContext(t.Context(), http.MethodPost, url, bytes.NewReader([]byte{0, 0, 0, 0, 1, 0xff}))
	if err != nil {
		t.Fatal(err)
	}
	r.Header.Set("Content-Type", "application/proto")
	if streams {
		r.Header.Set("Content-Type", "application/connect+proto")
	}
	if token != "" {
		r.Header.Set("Authorization", "Bearer "+token)
	}
	res, err := c.Do(r)
	if err != nil {
		t.Fatal(err)
	}
	defer res.Body.Close()
	text, err := io.ReadAll(res.Body)
	if err != nil {
		t.Fatal(err)
	}
	return res.Status + " " + string(text)
}

// TestEveryRPCEnforcesItsAccessRule calls every RPC with every role. The body is invalid, so that an
// authorized call has no effect.
func TestEveryRPCEnforcesItsAccessRule(t *testing.T) {
	member, unjoined := soleMember(t), startUnjoinedNode(t, t.TempDir())
	text, err := unjoined.enroll.Line("s1", unjoined.opt.Listen)
	if err != nil {
		t.Fatal(err)
	}
	line, err := trust.ParseLine(text)
	if err != nil {
		t.Fatal(err)
	}
	token, err := enrol(t, unjoined, line.Secret)
	if err != nil {
		t.Fatal(err)
	}
	enrolling := func(n *Node) *http.Client {
		return overTLS(t, n, &tls.Config{InsecureSkipVerify: true, NextProtos: []string{peer.ALPNEnroll}})
	}
	callers := []struct {
		name   string
		client *http.Client
		scheme string
		token  string
		is     func(*accesspb.Callers) bool
	}{
		{"a stranger at a member", enrolling(member), "https", "", func(*accesspb.Callers) bool { return false }},
		{"a stranger at an unjoined node", enrolling(unjoined), "https", "", func(*accesspb.Callers) bool { return false }},
		{"a creator", enrolling(unjoined), "https", token, (*accesspb.Callers).GetCreator},
		{"a node", overTLS(t, member, member.current().id.ClientTLS(0, peer.ALPNHTTP2)), "https", "", (*accesspb.Callers).GetNode},
		{
			"an administrator", asAdministrator(t, member), "https", "", func(c *accesspb.Callers) bool {
				return c.Administrator || c.Operator || c.Reader
			},
		},
		{"root at a member", asRoot(t, member), "http", "", (*accesspb.Callers).GetRoot},
		{"root at an unjoined node", asRoot(t, unjoined), "http", "", (*accesspb.Callers).GetRoot},
		{"an operator", asUser(t, member, "otto", "operator"), "https", "", func(c *accesspb.Callers) bool { return c.Operator || c.Reader }},
		{"a reader", asUser(t, member, "rita", "reader"), "https", "", (*accesspb.Callers).GetReader},
	}
	var services []protoreflect.ServiceDescriptor
	for i := range apipb.File_cluster_api_apipb_api_proto.Services().Len() {
		services = append(services, apipb.File_cluster_api_apipb_api_proto.Services().Get(i))
	}
	services = append(services, keeperpb.File_node_noded_keeperpb_keeper_proto.Services().ByName("LeaseService"))
	for _, service := range services {
		for i := range service.Methods().Len() {
			method := service.Methods().Get(i)
			allowed := proto.GetExtension(method.Options(), accesspb.E_Allow).(*accesspb.Callers)
			for _, c := range callers {
				answer := ask(t, c.client, c.scheme+"://s1/"+string(service.FullName())+"/"+string(method.Name()), c.token,
					method.IsStreamingClient() || method.IsStreamingServer())
				may := allowed.GetAnyone() || c.is(allowed)
				if strings.Contains(answer, "permission_denied") == may || strings.Contains(answer, "404") {
					t.Errorf("%s calls %s: want allowed = %v and no 404, got the response %s", c.name, method.Name(), may, answer)
				}
			}
		}
	}
	if answer := ask(t, callers[2].client, "https://s1/quorate.api.v1.NodeService/Describe", "another token",
		false); !strings.Contains(answer, "unauthenticated") {
		t.Errorf("response to an unknown token = %s, want unauthenticated", answer)
	}
	if answer := ask(t, callers[5].client, "http://s1/quorate.api.v1.NodeService/Later", "", false); !strings.Contains(answer, "404") {
		t.Errorf("response to an unknown RPC = %s, want 404", answer)
	}
}

// TestAdministratorsCannotMakeRootOnlyCalls checks that administrators are refused the calls that would give
// them root on the nodes or the cluster's keys, and that each refusal names an alternative.
func TestAdministratorsCannotMakeRootOnlyCalls(t *testing.T) {
	n, own := soleMember(t), startUnjoinedNode(t, t.TempDir())
	line, err := own.enroll.Line("own", own.opt.Listen)
	if err != nil {
		t.Fatal(err)
	}
	admin := apipbconnect.NewClusterServiceClient(asAdministrator(t, n), "https://s1")
	node := apipbconnect.NewNodeServiceClient(asAdministrator(t, n), "https://s1")
	streamed := func(s *connect.ServerStreamForClient[apipb.Progress], err error) error {
		if err != nil {
			return err
		}
		for s.Receive() {
		}
		return errors.Join(s.Err(), s.Close())
	}
	for _, c := range []struct {
		says string
		call func() error
	}{
		{"run `clusterctl node add` there", func() error {
			return streamed(admin.NodeAdd(t.Context(), connect.NewRequest(&apipb.NodeAddRequest{Nodes: []string{line}})))
		}},
		{"run `clusterctl node evict` there", func() error {
			_, err := admin.NodeRemove(t.Context(), connect.NewRequest(&apipb.NodeRemoveRequest{Node: "none"}))
			return err
		}},
		{"run `clusterctl quorum force` there", func() error {
			_, err := admin.QuorumForce(t.Context(), connect.NewRequest(&apipb.QuorumForceRequest{}))
			return err
		}},
		{"run `clusterctl config export` there", func() error {
			_, err := admin.ConfigExport(t.Context(), connect.NewRequest(&apipb.ConfigExportRequest{User: "berta"}))
			return err
		}},
		{"run `clusterctl update run` there", func() error {
			_, err := admin.UpdateRun(t.Context(), connect.NewRequest(&apipb.UpdateRunRequest{Command: "true"}))
			return err
		}},
		{"only for root on the node, the other nodes", func() error {
			_, err := node.ProbeLun(t.Context(), connect.NewRequest(&apipb.ProbeLunRequest{Step: "clear"}))
			return err
		}},
	} {
		if err := c.call(); connect.CodeOf(err) != connect.CodePermissionDenied || !strings.Contains(err.Error(), c.says) {
			t.Errorf("%v; want a refusal that says %q", err, c.says)
		}
	}
	if own.current() != nil {
		t.Error("the administrator's own computer has become a node")
	}
}

// TestInactiveNodeReportsReason checks that an inactive node reports the reason on existing connections
// instead of an authentication error, so that clusterctl tries another node.
func TestInactiveNodeReportsReason(t *testing.T) {
	n := soleMember(t)
	api := apipbconnect.NewClusterServiceClient(asAdministrator(t, n), "https://s1")
	if _, err := api.Version(t.Context(), connect.NewRequest(&apipb.VersionRequest{})); err != nil {
		t.Fatal(err)
	}
	n.detach(n.current(), errors.New("its disk is full"))
	_, err := api.Version(t.Context(), connect.NewRequest(&apipb.VersionRequest{}))
	if connect.CodeOf(err) != connect.CodeUnavailable || !strings.Contains(err.Error(), "its disk is full") {
		t.Errorf("Version on an inactive node = %v, want Unavailable with the reason \"its disk is full\"", err)
	}
}
