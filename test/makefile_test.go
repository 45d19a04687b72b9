package test

import (
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// makeRule matches a target, its prerequisites and its recipe.
var makeRule = regexp.MustCompile(`(?m)^([a-z][a-z-]*):([^#\n]*).*\n((?:\t.*\n)*)`)

// readMakefiles returns the Makefile with the file that it includes.
func readMakefiles(t *testing.T) (text string) {
	t.Helper()
	for _, name := range []string{"../Makefile", "suites.mk"} {
		content, err := os.ReadFile(name)
		if err != nil {
			t.Fatal(err)
		}
		text += string(content)
	}
	return text
}

func TestNamedSuitesExist(t *testing.T) {
	makefile := readMakefiles(t)
	named, err := exec.CommandContext(t.Context(), "git", "grep", "-ohE", "soak SUITE=[a-z][a-z-]*", "--", "..").Output()
	if err != nil {
		t.Fatal(err)
	}
	for line := range strings.Lines(string(named)) {
		_, suite, _ := strings.Cut(strings.TrimSpace(line), "=")
		if suite != "name" && !strings.Contains(makefile, "\nsuite-"+suite+":") {
			t.Errorf("a file names the suite %s, which test/suites.mk does not have", suite)
		}
	}
}

// The product does not compile without libiscsi's headers. A target that does not install them works only where another one has run.
func TestTargetsInstallPackagesBeforeTheyCompile(t *testing.T) {
	makefile := readMakefiles(t)
	exempt := []string{"test-release"} // it compiles only test/gate, which needs no package
	compiles := regexp.MustCompile(`\$\((GO|DECLARED|TEST|VERBOSE_TEST|call gotestsum,[a-z-]+)\)`)
	prerequisites, preparation := map[string][]string{}, map[string]string{}
	var compiling []string
	for _, rule := range makeRule.FindAllStringSubmatch(makefile, -1) {
		name, recipe := rule[1], rule[3]
		prerequisites[name] = strings.Fields(rule[2])
		preparation[name] = compiles.Split(recipe, 2)[0]
		if compiles.MatchString(recipe) && !slices.Contains(exempt, name) {
			compiling = append(compiling, name)
		}
	}
	if !slices.Contains(compiling, "build") {
		t.Fatalf("build is not among the targets that compile: %v", compiling)
	}
	var installs func(name string) bool
	installs = func(name string) bool {
		return strings.Contains(preparation[name], ".ci/packages") || slices.ContainsFunc(prerequisites[name], installs)
	}
	for _, name := range compiling {
		if !installs(name) {
			t.Errorf("make %s fails on a fresh machine; add the prerequisite deps", name)
		}
	}
}
