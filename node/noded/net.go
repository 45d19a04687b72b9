package noded

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"time"

	"go.uber.org/zap"
	"golang.org/x/sys/unix"

	"quorate/cluster/access"
	"quorate/cluster/trust"
	"quorate/csv/coordinator"
	"quorate/csv/csvpb"
	"quorate/host/mounts/mounttable"
	"quorate/internal/bounded"
	"quorate/node/noded/keeperpb"
	"quorate/node/noded/keeperpb/keeperpbconnect"
)

// SocketName is the socket's name below the run directory.
const SocketName = "noded.sock"

// handshakeTimeout limits the TLS handshake of a client.
const handshakeTimeout = 5 * time.Second

// maxHandshakes limits the concurrent TLS handshakes, and maxPerSource those from one address. A node has one
// connection for each volume that is coordinated here.
const (
	maxHandshakes = 256
	maxPerSource  = 32
)

// serveSocket serves clusterd on the same node. Only root may connect.
func (k *Keeper) serveSocket() error {
	path := filepath.Join(k.o.RunDir, SocketName)
	if err := os.Remove(path); err != nil && !errors.Is(err, os.ErrNotExist) {
		return err
	}
	l, err := net.Listen("unix", path)
	if err != nil {
		return err
	}
	if err := os.Chmod(path, 0o600); err != nil {
		_ = l.Close()
		return err
	}
	mux := http.NewServeMux()
	mux.Handle(keeperpbconnect.NewKeeperServiceHandler(service{k}, bounded.Requests(bounded.Request)))
	k.socket = &http.Server{Handler: access.Guard(mux, access.LocalRoot), ReadHeaderTimeout: handshakeTimeout}
	k.work.Go(func() {
		if err := k.socket.Serve(l); !errors.Is(err, http.ErrServerClosed) {
			k.log.Error("the socket is closed", zap.Error(err))
		}
	})
	return nil
}

// listen accepts connections of clients on other nodes.
func (k *Keeper) listen(ctx context.Context) (net.Listener, error) {
	lc := net.ListenConfig{KeepAliveConfig: keepAlive, Control: userTimeout}
	l, err := lc.Listen(ctx, "tcp", k.o.Listen)
	if err != nil {
		return nil, err
	}
	conf := &tls.Config{MinVersion: tls.VersionTLS13, GetConfigForClient: func(*tls.ClientHelloInfo) (*tls.Config, error) {
		k.mu.Lock()
		defer k.mu.Unlock()
		if k.id == nil {
			return nil, trust.ErrUnjoined
		}
		return k.id.ServerTLS(csvpb.ALPN), nil
	}}
	handshakes := bounded.NewConnections(maxHandshakes, maxPerSource)
	k.work.Go(func() {
		for {
			conn, err := l.Accept()
			if errors.Is(err, net.ErrClosed) {
				return
			}
			if err != nil {
				k.log.Warn("accept", zap.Error(err))
				select {
				case <-ctx.Done():
					return
				case <-time.After(100 * time.Millisecond):
				}
				continue
			}
			shaken := handshakes.Add(conn)
			k.work.Go(func() {
				peer := tls.Server(conn, conf)
				err := k.handshake(ctx, peer)
				shaken()
				if err == nil {
					handshakes.Trust(conn)
					k.accept(ctx, peer)
				}
			})
		}
	})
	return l, nil
}

// handshake performs the TLS handshake, and closes the connection on failure.
func (k *Keeper) handshake(ctx context.Context, conn *tls.Conn) error {
	ctx, cancel := context.WithTimeout(ctx, handshakeTimeout)
	defer cancel()
	err := conn.HandshakeContext(ctx)
	if err != nil {
		k.log.Debug("handshake", zap.String("from", conn.RemoteAddr().String()), zap.Error(err))
		_ = conn.Close()
	}
	return err
}

// accept serves one connection after its handshake. The hello message must name the node in the certificate.
func (k *Keeper) accept(ctx context.Context, conn *tls.Conn) {
	cert := conn.ConnectionState().PeerCertificates[0]
	_, node, err := trust.PeerNode(cert)
	if err != nil {
		_ = conn.Close()
		return
	}
	defer k.notePeer(conn, cert)()
	if k.admits(cert) != nil { // the node was removed after the handshake, before the connection was recorded
		_ = conn.Close()
		return
	}
	k.serveVolume(ctx, conn, node)
}

// serveVolume passes a connection to the coordinator of the volume that it names.
func (k *Keeper) serveVolume(ctx context.Context, conn net.Conn, node uint64) {
	h, err := coordinator.ReadHello(conn)
	if err != nil {
		_ = conn.Close()
		return
	}
	if h.Node != node {
		coordinator.Refuse(conn, fmt.Errorf("node %d claims to be node %d", node, h.Node))
		return
	}
	k.mu.Lock()
	a := k.volumes[h.Volume]
	k.mu.Unlock()
	var c *coordinator.Coordinator
	if a != nil {
		c = a.coordinating()
	}
	if c == nil {
		coordinator.Refuse(conn, fmt.Errorf("volume %q is not coordinated here (yet)", h.Volume))
		return
	}
	c.Serve(ctx, conn, h)
}

// coordinatorName returns the name by which clients dial a coordinator: node@host:port,host:port with one
// address per network.
func coordinatorName(c *keeperpb.Coordinator) string {
	return fmt.Sprintf("%d@%s", c.NodeId, strings.Join(c.Addrs, ","))
}

// dialTimeout limits the attempt for one address, so that a disconnected network does not delay the
// others.
const dialTimeout = time.Second

// dial connects to a coordinator, through an in-process pipe if it is on this node.
func (k *Keeper) dial(ctx context.Context, addr string) (net.Conn, error) {
	num, hostports, _ := strings.Cut(addr, "@")
	node, err := strconv.ParseUint(num, 10, 64)
	if err != nil {
		return nil, fmt.Errorf("coordinator %q: %w", addr, err)
	}
	k.mu.Lock()
	id := k.id
	conf := k.conf
	run := k.ctx
	stopping := k.stopping
	k.mu.Unlock()
	if conf == nil || id == nil {
		return nil, errors.New("this node is not in a cluster")
	}
	if node == conf.NodeID {
		if stopping {
			return nil, errors.New("noded is stopping")
		}
		here, there := net.Pipe()
		go k.serveVolume(run, there, node)
		return here, nil
	}
	d := tls.Dialer{NetDialer: &net.Dialer{KeepAliveConfig: keepAlive, Control: userTimeout}, Config: id.ClientTLS(node, csvpb.ALPN)}
	var errs []error
	for hostport := range strings.SplitSeq(hostports, ",") {
		dctx, cancel := context.WithTimeout(ctx, dialTimeout)
		conn, err := d.DialContext(dctx, "tcp", hostport)
		cancel()
		if err == nil {
			return conn, nil
		}
		errs = append(errs, err)
	}
	return nil, errors.Join(errs...)
}

// keepAlive detects dead connections within a few seconds.
var keepAlive = net.KeepAliveConfig{Enable: true, Idle: time.Second, Interval: time.Second, Count: 3}

// unansweredLimit is how long sent data may remain unacknowledged, in milliseconds.
const unansweredLimit = 4000

// userTimeout sets TCP_USER_TIMEOUT, because keep-alives are not sent while data waits.
func userTimeout(_, _ string, c syscall.RawConn) error {
	var err error
	if cerr := c.Control(func(fd uintptr) {
		err = unix.SetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_USER_TIMEOUT, unansweredLimit)
	}); cerr != nil {
		return cerr
	}
	return err
}

// mountType is the type of noded's FUSE mounts in the mount table.
const mountType = "fuse.quorate"

// unmountStaleLocked removes the mounts of volumes and group disks that a previous noded has left and this
// process has not adopted.
func (k *Keeper) unmountStaleLocked() {
	mounts, err := mounttable.Read()
	if err != nil {
		k.log.Warn("cannot search for stale mounts", zap.Error(err))
	}
	for _, m := range mounts {
		path := m.Point
		name := filepath.Base(path)
		a := k.volumes[name]
		switch filepath.Dir(path) {
		case filepath.Clean(k.o.StorageDir):
			if s := k.shared[name]; a != nil && a.path == path || s != nil && s.path == path || k.pending[name] == path {
				continue
			}
		case k.o.disksDir():
			if k.disks[name] != nil {
				continue
			}
		default:
			continue
		}
		flags := syscall.MNT_DETACH
		if m.Type == mountType { // force only unserved FUSE mounts; a bind-mounted directory may have other users
			flags |= syscall.MNT_FORCE
		}
		if err := syscall.Unmount(path, flags); err != nil {
			k.log.Warn("an old mount could not be removed", zap.String("path", path), zap.Error(err))
		}
	}
}
