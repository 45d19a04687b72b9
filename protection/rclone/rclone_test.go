package rclone_test

import (
	"encoding/pem"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/johannesboyne/gofakes3"
	"github.com/johannesboyne/gofakes3/backend/s3mem"

	"quorate/protection/rclone"
	"quorate/test/kit/skip"
)

// lockedBucket is a bucket with Object Lock: it refuses data without Content-MD5.
func lockedBucket(t *testing.T) http.Handler {
	if _, err := exec.LookPath("rclone"); err != nil {
		t.Skip("rclone is not here; install Debian's rclone")
	}
	objects := s3mem.New()
	if err := objects.CreateBucket("locked"); err != nil {
		t.Fatal(err)
	}
	s3 := gofakes3.New(objects).Server()
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method == http.MethodPut && r.Header.Get("Content-Md5") == "" {
			http.Error(w, "<Error><Code>InvalidRequest</Code><Message>Content-MD5 is required</Message></Error>", http.StatusBadRequest)
			return
		}
		s3.ServeHTTP(w, r)
	})
}

func roundTrip(t *testing.T, endpoint, content string) {
	t.Helper()
	remote, dir := rclone.Remote{URL: "s3://locked", Endpoint: endpoint, AccessKey: "access", SecretKey: "secret"}, t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, "from"), []byte(content), 0o600); err != nil {
		t.Fatal(err)
	}
	from, _ := os.Open(filepath.Join(dir, "from"))
	defer from.Close()
	to, _ := os.Create(filepath.Join(dir, "to"))
	defer to.Close()
	if err := remote.Put(t.Context(), "file", from); err != nil {
		t.Fatalf("storing %d bytes: %v", len(content), err)
	}
	err := remote.Get(t.Context(), "file", to)
	if got, _ := os.ReadFile(to.Name()); err != nil || string(got) != content {
		t.Errorf("got %d bytes back (%v), want %d", len(got), err, len(content))
	}
}

func TestBucketWithObjectLock(t *testing.T) {
	skip.IfShort(t)
	server := httptest.NewServer(lockedBucket(t))
	defer server.Close()
	for _, content := range []string{"small", strings.Repeat("large", 1<<21), ""} {
		roundTrip(t, server.URL, content)
	}
}

func TestPrivateCA(t *testing.T) {
	skip.IfShort(t)
	server := httptest.NewTLSServer(lockedBucket(t))
	defer server.Close()
	ca := filepath.Join(t.TempDir(), "ca.pem")
	if err := os.WriteFile(ca, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw}), 0o600); err != nil {
		t.Fatal(err)
	}
	t.Setenv("SSL_CERT_FILE", ca)
	roundTrip(t, server.URL, "data")
}

// TestProxy uses an endpoint on which nothing listens. Go bypasses the proxy for loopback addresses, so the
// endpoint has the unspecified address.
func TestProxy(t *testing.T) {
	skip.IfShort(t)
	proxy := httptest.NewServer(lockedBucket(t))
	defer proxy.Close()
	for _, name := range []string{"HTTP_PROXY", "http_proxy"} {
		t.Setenv(name, proxy.URL)
	}
	t.Setenv("NO_PROXY", "")
	t.Setenv("no_proxy", "")
	closed := httptest.NewServer(nil)
	closed.Close()
	roundTrip(t, strings.Replace(closed.URL, "127.0.0.1", "0.0.0.0", 1), "data")
}
