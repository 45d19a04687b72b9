package main

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
)

// treeOf returns the ID that Git would give the source if all of it were committed, with new files and without ignored ones. In a clean
// clone that is the result of `git rev-parse HEAD^{tree}`. The user's index is not changed (git(1), GIT_INDEX_FILE).
func treeOf(ctx context.Context, source string) (string, error) {
	scratch, err := os.MkdirTemp("", "quorate-tree-")
	if err != nil {
		return "", err
	}
	defer func() { _ = os.RemoveAll(scratch) }()
	var out []byte
	for _, arguments := range []string{"read-tree HEAD", "add --all", "write-tree"} {
		git := exec.CommandContext(ctx, "git", strings.Fields(arguments)...)
		git.Dir = source
		git.Env = append(os.Environ(), "GIT_INDEX_FILE="+filepath.Join(scratch, "index"))
		git.Stderr = os.Stderr
		if out, err = git.Output(); err != nil {
			return "", fmt.Errorf("cannot identify the source, which must be a clone: git %s: %w", arguments, err)
		}
	}
	return strings.TrimSpace(string(out)), nil
}
