package e2e

import (
	"errors"
	"fmt"
	"os"
	osexec "os/exec"
	"path/filepath"
	"testing"

	"quorate/test/kit/release"
	"quorate/test/kit/skip"
	"quorate/test/lab"
	"quorate/test/stage"
)

// lunsWith returns the LUNs that have a text where a witness keeps its log.
func lunsWith(s *stage.Stage, text string) (names []string) {
	for _, lun := range lab.LUNs() {
		if osexec.Command("sh", "-c", `head -c 129M "$0" | grep -aqF "$1"`, s.Lab.LUNFile(lun.Name), text).Run() == nil {
			names = append(names, lun.Name)
		}
	}
	return names
}

// TestNoLUNHasASecret begins with f3139bd1, which writes the secrets to the witness in clear text.
func TestNoLUNHasASecret(t *testing.T) {
	skip.UnlessSuite(t, "stored-data")
	t.Parallel()
	const marker = "marker-of-the-webhook"
	token := filepath.Join(memoryDir(t), "token")
	s := stage.RaiseWith(t, 2, release.Programs(t, release.Third))
	s.Check(os.WriteFile(token, []byte(marker+"\n"), 0o600))
	addSecret := func(name string) {
		s.Must("s1", "notify", "add", name, "--webhook", "http://127.0.0.1:1/", "--token-file", token, "--severity", "error")
	}
	s.Create()
	addSecret("old")
	s.Eventually("the released version has written the secret to the witness", func() error {
		if len(lunsWith(s, marker)) == 0 {
			return errors.New("no LUN has it")
		}
		return nil
	})
	s.Upgrade(s.Lab.Nodes()...)
	s.Eventually("no LUN has the secret", func() error {
		if luns := lunsWith(s, marker); len(luns) > 0 {
			return fmt.Errorf("%v have it", luns)
		}
		return nil
	})

	s.Eventually("both nodes are up", func() error {
		st, err := s.StatusOf("s1")
		return errors.Join(err, st.Well())
	})
	s.Must("s1", "quorum", "set", "--witness", "Cluster Disk 4")
	addSecret("new")
	if luns := lunsWith(s, marker); len(luns) > 0 {
		t.Errorf("%v have the secret after the witness has moved", luns)
	}
	if out, err := osexec.Command("cmp", "-n", "129M", s.Lab.LUNFile("Q"), "/dev/zero").CombinedOutput(); err != nil {
		t.Errorf("the former witness is not erased: %s", out)
	}
	host := ""
	s.Eventually("the new witness has a host", func() error {
		quorum, err := s.QuorumOf("s1")
		host = quorum.Witness.Host
		if err == nil && host == "" {
			err = errors.New("it has none")
		}
		return err
	})
	s.Kill(host)
	s.Eventually("the other node has quorum with the encrypted witness", func() error {
		if out, code := s.Sh(s.Other(host), "clusterctl notify remove new"); code != 0 {
			return errors.New(out)
		}
		return nil
	})
}
