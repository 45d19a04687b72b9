package noded

import (
	"bytes"
	"context"
	"net"
	"net/http"
	"path/filepath"
	"testing"

	"connectrpc.com/connect"
	"go.uber.org/zap"

	"quorate/node/noded/keeperpb"
	"quorate/node/noded/keeperpb/keeperpbconnect"
)

// TestLargeRequestsAreRefused checks that a few kilobytes of gzip cannot fill noded's memory.
func TestLargeRequestsAreRefused(t *testing.T) {
	k := &Keeper{o: Options{RunDir: t.TempDir()}, log: zap.NewNop()}
	must(t, k.serveSocket())
	t.Cleanup(func() {
		must(t, k.socket.Close())
		k.work.Wait()
	})
	hc := &http.Client{Transport: &http.Transport{DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) {
		return (&net.Dialer{}).DialContext(ctx, "unix", filepath.Join(k.o.RunDir, SocketName))
	}}}
	defer hc.CloseIdleConnections()
	c := keeperpbconnect.NewKeeperServiceClient(hc, "http://noded", connect.WithSendGzip())
	_, err := c.Evict(t.Context(), connect.NewRequest(&keeperpb.EvictRequest{Volume: string(bytes.Repeat([]byte("v"), 8<<20))}))
	if connect.CodeOf(err) != connect.CodeResourceExhausted {
		t.Errorf("Evict with an 8 MiB name = %v, want ResourceExhausted", err)
	}
}
