package trio

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"

	"connectrpc.com/connect"
	"go.uber.org/zap"
	"go.uber.org/zap/zapcore"

	"quorate/cluster/client"
	pb "quorate/cluster/clusterpb"
	"quorate/cluster/trust"
	"quorate/node/agent"
	"quorate/node/clusterd"
	"quorate/node/noded/keeperpb"
	"quorate/node/noded/keeperpb/keeperpbconnect"
	"quorate/node/noded/nodedtest"
	"quorate/node/options"
	"quorate/test/kit/port"
)

// Node is one server, with its clusterd and its noded.
type Node struct {
	Name string

	c        *Cluster
	opt      options.Node
	clusterd *clusterd.Node     // nil while clusterd is stopped
	unplug   context.CancelFunc // stops noded and the VMs; nil if the server is off
	cut      atomic.Bool        // noded cannot reach any node
	root     *client.Client
	logged   kept // the log of clusterd

	mu sync.Mutex
	// mu guards everything below.
	noded     *nodedtest.Noded // of the last start of the server
	processes map[string]*machine
}

// server prepares a server that is off. Its directories are below dir.
func (c *Cluster) server(i int, dir string) *Node {
	c.t.Helper()
	n := &Node{Name: fmt.Sprintf("s%d", i+1), c: c, processes: map[string]*machine{}}
	host := fmt.Sprintf("127.%d.%d.%d", 1+os.Getpid()%254, c.number%256, i+1)
	// A socket path is limited to 107 bytes, so the socket directory is not below dir.
	run, err := os.MkdirTemp("", "trio")
	if err != nil {
		c.t.Fatal(err)
	}
	n.opt = options.Node{
		Name: n.Name, StateDir: filepath.Join(dir, "state"), RunDir: run, EtcDir: filepath.Join(dir, "etc"), StorageDir: c.dir,
		Listen: fmt.Sprintf("%s:%d", host, port.Reserve(c.t)), KeeperPort: port.Reserve(c.t), GossipPort: port.Reserve(c.t),
		Addresses: []*pb.NodeAddress{{Network: "127.0.0.0/8", Host: host}}, MachineID: filepath.Join(dir, "machine-id"),
		QEMU: c.qemu, SystemRoot: filepath.Join(dir, "system"),
		Metrics:        options.Metrics{Listen: fmt.Sprintf("%s:%d", host, port.Reserve(c.t))},
		Console:        options.Console{Listen: fmt.Sprintf("%s:%d", host, port.Reserve(c.t))},
		DirectoryGuard: func(string) (string, error) { return "nfs4", nil }, ShareGuard: func(string) error { return nil }, Log: n.log(),
	}
	if err := errors.Join(os.Mkdir(dir, 0o755), os.WriteFile(n.opt.MachineID, []byte(n.Name+"\n"), 0o600)); err != nil {
		c.t.Fatal(err)
	}
	n.root = client.Local(n.opt.SocketPath())
	c.t.Cleanup(func() {
		n.root.Close()
		_ = os.RemoveAll(run)
	})
	return n
}

// Start starts clusterd on a server that is switched on and connected for that.
func (n *Node) Start() {
	n.c.t.Helper()
	n.cut.Store(false)
	if n.unplug == nil {
		if err := n.startNoded(); err != nil {
			n.c.t.Fatal(err)
		}
	}
	daemon, err := clusterd.New(n.opt)
	if err == nil {
		daemon.Replace(func(w *agent.World) { w.Machines, w.Transfers = machines{w.Machines, n}, transfers{n.c} })
		err = daemon.Start()
	}
	if err != nil {
		n.c.t.Fatal(err)
	}
	n.clusterd = daemon
}

// startNoded runs noded on its socket.
func (n *Node) startNoded() error {
	lease := sync.OnceValues(func() (*http.Client, error) {
		id, err := trust.Load(n.opt.IdentityDir())
		if err != nil {
			return nil, err
		}
		return &http.Client{Transport: &http.Transport{TLSClientConfig: id.ClientTLS(0, "http/1.1")}}, nil
	})
	noded := &nodedtest.Noded{
		Listen: fmt.Sprintf(":%d", n.opt.KeeperPort), Kill: n.killAll, Machines: n.machineNames,
		Renew: func(ctx context.Context, addr string, q *keeperpb.RenewRequest) (*keeperpb.RenewResponse, error) {
			c, err := lease()
			if n.cut.Load() {
				err = errors.New("the network is unreachable")
			}
			if err != nil {
				return nil, err
			}
			res, err := keeperpbconnect.NewLeaseServiceClient(c, "https://"+addr).Renew(ctx, connect.NewRequest(q))
			if err != nil {
				return nil, err
			}
			return res.Msg, nil
		},
	}
	l, err := net.Listen("unix", n.opt.KeeperSocket())
	if err != nil {
		return err
	}
	mux := http.NewServeMux()
	mux.Handle(keeperpbconnect.NewKeeperServiceHandler(noded))
	s := &http.Server{Handler: mux}
	ctx, cancel := context.WithCancel(context.Background())
	var work sync.WaitGroup
	work.Go(func() { noded.Run(ctx) })
	work.Go(func() { _ = s.Serve(l) })
	n.mu.Lock()
	n.noded = noded
	n.mu.Unlock()
	n.unplug = func() {
		cancel()
		_ = s.Close()
		work.Wait()
		if c, err := lease(); err == nil {
			c.CloseIdleConnections()
		}
	}
	return nil
}

// Stop stops only clusterd. The node's VMs keep running.
func (n *Node) Stop() {
	if n.clusterd != nil {
		n.clusterd.Stop()
		n.clusterd = nil
	}
}

// Terminate stops clusterd as SIGTERM does: unlike Stop, it first notifies the cluster.
func (n *Node) Terminate() {
	n.clusterd.AnnounceStop()
	n.Stop()
}

// Disconnect cuts the server off the network: the other nodes do not hear its clusterd, and noded gets no
// lease.
func (n *Node) Disconnect() {
	n.cut.Store(true)
	n.Stop()
}

// PowerOff stops everything that runs on the server.
func (n *Node) PowerOff() {
	n.Stop()
	if n.unplug != nil {
		n.unplug()
		n.unplug = nil
	}
}

// Root returns a client that connects as root through the server's local socket.
func (n *Node) Root() *client.Client { return n.root }

// Get returns the node's HTTP response to Prometheus and load balancers. The status is 0 if there is none.
func (n *Node) Get(path string) (status int, text string) {
	res, err := http.Get("http://" + n.opt.Metrics.Listen + path)
	if err != nil {
		return 0, err.Error()
	}
	defer res.Body.Close()
	b, err := io.ReadAll(res.Body)
	if err != nil {
		return 0, err.Error()
	}
	return res.StatusCode, string(b)
}

// log captures a node's log, and prints it if the test fails.
func (n *Node) log() *zap.Logger {
	n.c.t.Cleanup(func() {
		if n.c.t.Failed() {
			n.c.t.Logf("the log of %s:\n%s", n.Name, &n.logged)
		}
	})
	return zap.New(zapcore.NewCore(zapcore.NewConsoleEncoder(zap.NewDevelopmentEncoderConfig()), &n.logged, zap.InfoLevel))
}

// kept is an in-memory log, because lines that a node logs after the test has finished must not reach
// testing.T.
type kept struct {
	mu   sync.Mutex
	text bytes.Buffer
}

// Write implements io.Writer.
func (k *kept) Write(b []byte) (int, error) {
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.text.Write(b)
}

// Sync implements zapcore.WriteSyncer.
func (*kept) Sync() error { return nil }

func (k *kept) String() string {
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.text.String()
}
