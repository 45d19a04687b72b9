package share

import (
	"context"
	"io"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

// program is a fake exportfs(8). It keeps its list in a file next to it, in the real output format, and
// rejects the client "bad".
const program = `#!/bin/sh
list=$(dirname "$0")/list; touch "$list"
entry() { # [ADDRESS]/LENGTH:PATH or CLIENT:PATH
	path=/${1#*:/}; client=$(printf %s "${1%%:/*}" | tr -d '[]')
}
case $1 in
-s) cat "$list" ;;
-o) entry "$3"; [ "$client" != bad ] || { echo "exportfs: no such client" >&2; exit 1; }
	grep -vF "$path  $client(" "$list" > "$list.new"; echo "$path  $client(sync,$2)" >> "$list.new"; mv "$list.new" "$list" ;;
-u) entry "$2"; grep -qF "$path  $client(" "$list" || { echo "exportfs: Could not find '$2' to unexport." >&2; exit 1; }
	grep -vF "$path  $client(" "$list" > "$list.new"; mv "$list.new" "$list" ;;
esac
`

// server is a running fake server that sends one response for each value it receives.
func server(t *testing.T) (s Server, dir string, answer chan bool) {
	t.Helper()
	dir = t.TempDir()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	must(t, err)
	t.Cleanup(func() { l.Close() })
	answer = make(chan bool, 1)
	go func() {
		for {
			c, err := l.Accept()
			if err != nil {
				return
			}
			if _, err := io.ReadFull(c, make([]byte, 44)); err == nil && <-answer {
				_, _ = c.Write(make([]byte, 28))
			}
			c.Close()
		}
	}()
	s = Server{Exportfs: filepath.Join(dir, "exportfs"), Control: dir, Address: l.Addr().String()}
	must(t, os.WriteFile(s.Exportfs, []byte(program), 0o700))
	must(t, os.WriteFile(filepath.Join(dir, "threads"), []byte("8\n"), 0o600))
	return s, dir, answer
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func exported(t *testing.T, dir string) string {
	t.Helper()
	b, err := os.ReadFile(filepath.Join(dir, "list"))
	must(t, err)
	return string(b)
}

func TestShareIsExportedAndTakenBack(t *testing.T) {
	srv, dir, answer := server(t)
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	const others = "/srv/others  *(ro,fsid=7)\n"
	must(t, os.WriteFile(filepath.Join(dir, "list"), []byte(others), 0o600))
	s := Share{
		Server: srv, Path: filepath.Join(dir, "pub"), Clients: []string{"192.0.2.0/24", "2001:db8::/64", "*.example.com"}, Options: "rw",
	}
	is := func(want bool) {
		t.Helper()
		if got, err := s.Check(ctx, true); got != want || err != nil {
			t.Fatalf("Check = %v, %v; want %v, nil", got, err, want)
		}
	}
	is(false)
	must(t, s.Start(ctx))
	is(true)
	if all := exported(t, dir); !strings.Contains(all, s.Path+"  2001:db8::/64(sync,rw,fsid="+s.fsid()+")") {
		t.Errorf("exports after Start:\n%s\nwant %s for 2001:db8::/64 with sync, rw and its fsid", all, s.Path)
	}
	answer <- true
	if runs, err := s.Check(ctx, false); !runs || err != nil {
		t.Errorf("Check with a responsive server = %v, %v; want true, nil", runs, err)
	}
	answer <- false
	if runs, err := s.Check(ctx, false); !runs || err == nil || !strings.Contains(err.Error(), "does not respond") {
		t.Errorf("Check with an unresponsive server = %v, %v; want true and an error", runs, err)
	}
	must(t, s.Stop(ctx))
	is(false)
	must(t, s.Stop(ctx)) // there is nothing to do
	must(t, s.Start(ctx))
	must(t, srv.EndAll(ctx))
	if all := exported(t, dir); all != others {
		t.Errorf("exports after EndAll:\n%s\nwant only those that are not the cluster's:\n%s", all, others)
	}
}

func TestShareThatCannotBeServed(t *testing.T) {
	srv, dir, _ := server(t)
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	refused := func(s Share, want string) {
		t.Helper()
		if err := s.Start(ctx); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%v, want %q", err, want)
		}
	}
	s := Share{Server: srv, Path: filepath.Join(dir, "pub"), Clients: []string{"192.0.2.1", "bad"}, Options: "rw"}
	refused(s, "no such client")
	if runs, err := s.Check(ctx, true); !runs || err == nil || !strings.Contains(err.Error(), "1 of 2 clients") {
		t.Errorf("Check of a partial export = %v, %v; want true and \"1 of 2 clients\"", runs, err)
	}
	must(t, s.Stop(ctx))
	s.Clients = []string{"192.0.2.1", "192.0.2.1"}
	refused(s, "name each once")
	s.Clients = s.Clients[:1]
	must(t, os.WriteFile(filepath.Join(dir, "threads"), []byte("0\n"), 0o600))
	refused(s, "is not running")
	if runs, err := s.Check(ctx, true); !runs || err == nil {
		t.Errorf("Check with the NFS server stopped = %v, %v; want true and an error", runs, err)
	}
	must(t, os.WriteFile(filepath.Join(dir, "threads"), []byte("8\n"), 0o600))
	s.Server.Exportfs = "no-such-exportfs"
	refused(s, "install nfs-kernel-server")
	must(t, s.Stop(ctx)) // otherwise the group could not leave this node
	if runs, err := s.Check(ctx, true); runs || err != nil {
		t.Errorf("Check without exportfs = %v, %v; want false, nil", runs, err)
	}
}
