package service

import (
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"quorate/test/kit/skip"
)

// TestPostgreSQLRunsAsDocumentedWithServer runs the commands from docs/howto/groups.md, with a private directory and port,
// and checks that the resource starts, works and stops.
func TestPostgreSQLRunsAsDocumentedWithServer(t *testing.T) {
	const installed = "/usr/lib/postgresql/15/bin/postgres"
	skip.UnlessServer(t, installed)
	if os.Geteuid() != 0 {
		t.Skip("needs root")
	}
	page, err := os.ReadFile("../../docs/howto/groups.md")
	must(t, err)
	_, section, _ := strings.Cut(string(page), "\n## PostgreSQL on Debian\n")
	_, block, _ := strings.Cut(section, "\n```\n")
	block, _, _ = strings.Cut(block, "\n```\n")
	h := newHost(t)
	ctx, cancel := within()
	defer cancel()
	a := agentOf(t, h, "heartbeat:pgsql", map[string]string{})
	dir := t.TempDir()
	must(t, os.Chmod(filepath.Dir(dir), 0o755)) //nolint:gosec // the database's user has to reach what is in it
	free, err := (&net.ListenConfig{}).Listen(ctx, "tcp", "127.0.0.1:0")
	must(t, err)
	port := fmt.Sprint(free.Addr().(*net.TCPAddr).Port)
	must(t, free.Close())
	for line := range strings.Lines(strings.ReplaceAll(block, "/srv/sql", dir)) {
		ours, is := strings.CutPrefix(strings.TrimSpace(line), "clusterctl ")
		switch {
		case !is:
			line = strings.ReplaceAll(line, "listen_addresses = '*'", "listen_addresses = '127.0.0.1'")
			if out, err := exec.CommandContext(ctx, "/bin/sh", "-c", line).CombinedOutput(); err != nil {
				t.Fatalf("running %q failed: %v: %s", line, err, out)
			}
		case strings.Contains(ours, "--type ocf"):
			for word := range strings.FieldsSeq(ours) {
				if name, value, is := strings.Cut(word, "="); is && name != "agent" {
					a.Parameters[name] = value
				}
			}
		}
	}
	if len(a.Parameters) == 0 {
		t.Fatal("found no parameters of a PostgreSQL resource in docs/howto/groups.md")
	}
	a.Parameters["pgport"], a.Parameters["start_opt"] = port, "-p "+port
	must(t, a.Validate(ctx))
	must(t, a.Start(ctx))
	a.Interval = time.Minute
	for _, quick := range []bool{true, false} {
		if runs, err := a.Check(ctx, quick); !runs || err != nil {
			t.Errorf("Check = %v, %v; want true, nil", runs, err)
		}
	}
	must(t, a.Stop(ctx))
	if runs, err := a.Check(ctx, true); runs || err != nil {
		t.Errorf("Check = %v, %v; want false, nil", runs, err)
	}
}
