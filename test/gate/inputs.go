package main

import (
	"context"
	"crypto/sha256"
	"fmt"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"slices"
	"strings"
)

// makefiles define how the suites run.
var makefiles = []string{"Makefile", "test/suites.mk"}

// inputsOfAll are the files and directories on which every suite depends.
var inputsOfAll = append([]string{"go.mod", "go.sum", ".ci/packages", "test/results"}, makefiles...)

// withKeys returns the suites with their keys, for the source as it is now.
func withKeys(ctx context.Context, source string, suites ...suite) ([]suite, error) {
	files, err := listFiles(ctx, source)
	suites = slices.Clone(suites)
	for i := 0; i < len(suites) && err == nil; i++ {
		suites[i].key, err = keyOf(ctx, source, files, suites[i])
	}
	return suites, err
}

// keyOf returns a hash of a suite and of the files that it depends on. The manual is not among them.
func keyOf(ctx context.Context, source string, files []string, s suite) (key string, err error) {
	// -e: the headers of a C library may not be installed yet.
	list := func(patterns []string, flags ...string) (directories []string) {
		if len(patterns) == 0 || err != nil {
			return nil
		}
		const format = `-f={{with .Module}}{{if .Main}}.{{slice $.Dir (len .Dir)}}{{end}}{{end}}`
		var out string
		out, err = output(ctx, source, nil, "go", slices.Concat([]string{"list", "-e", format}, flags, patterns)...)
		for dir := range strings.FieldsSeq(out) {
			directories = append(directories, path.Clean(dir))
		}
		return directories
	}
	packages, tested := list([]string{"./..."}), list(s.tested)
	used := slices.Concat(list(s.tested, "-deps", "-test"), list(s.built, "-deps"))
	if err != nil {
		return "", err
	}
	hash := sha256.New()
	fmt.Fprintln(hash, s.arguments)
	for _, entry := range files {
		_, file, _ := strings.Cut(entry, "\t")
		owner := path.Dir(file) // a package also has the directories that it embeds
		for owner != "." && !slices.Contains(packages, owner) {
			owner = path.Dir(owner)
		}
		isForTests := strings.HasSuffix(file, "_test.go") || strings.Contains(file, "/testdata/")
		isNamed := slices.ContainsFunc(slices.Concat(inputsOfAll, s.directories), func(input string) bool {
			return strings.HasPrefix(file+"/", input+"/")
		})
		isManual := path.Ext(file) == ".md" && !isForTests || strings.HasPrefix(file, "docs/images/")
		if !isManual && (slices.Contains(tested, owner) || !isForTests && (isNamed || slices.Contains(used, owner))) {
			fmt.Fprintln(hash, entry)
		}
	}
	return fmt.Sprintf("%s-%.6x", s.name, hash.Sum(nil)), nil
}

// listFiles returns the mode, the hash and, after a tab, the path of each file, with new ones and without ignored ones. The user's index
// is not changed (git(1), GIT_INDEX_FILE).
func listFiles(ctx context.Context, source string) ([]string, error) {
	scratch, err := os.MkdirTemp("", "quorate-index-")
	if err != nil {
		return nil, err
	}
	defer func() { _ = os.RemoveAll(scratch) }()
	var out string
	ownIndex := []string{"GIT_INDEX_FILE=" + filepath.Join(scratch, "index")}
	for _, arguments := range []string{"read-tree HEAD", "add --all", "ls-files --stage -z"} {
		if out, err = output(ctx, source, ownIndex, "git", strings.Fields(arguments)...); err != nil {
			return nil, fmt.Errorf("cannot identify the source, which must be a clone: %w", err)
		}
	}
	return strings.Split(strings.TrimSuffix(out, "\x00"), "\x00"), nil
}

func output(ctx context.Context, dir string, env []string, program string, arguments ...string) (string, error) {
	cmd := exec.CommandContext(ctx, program, arguments...)
	cmd.Dir, cmd.Env, cmd.Stderr = dir, append(os.Environ(), env...), os.Stderr
	out, err := cmd.Output()
	if err != nil {
		return "", fmt.Errorf("%s %s: %w", program, arguments[0], err)
	}
	return string(out), nil
}
