package test

import (
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// makeRule matches a target, its prerequisites and its recipe.
var makeRule = regexp.MustCompile(`(?m)^([a-z][a-z-]*):([^#\n]*).*\n((?:\t.*\n)*)`)

// The product does not compile without libiscsi's headers. A target that does not install them works only where another one has run.
func TestTargetsInstallPackagesBeforeTheyCompile(t *testing.T) {
	makefile, err := os.ReadFile("../Makefile")
	if err != nil {
		t.Fatal(err)
	}
	// These compile only test/all, which needs no package.
	exempt := []string{"test-all", "test-results"}
	compiles := regexp.MustCompile(`\$\((GO|RUNNER|TEST|VERBOSE_TEST)\)`)
	prerequisites, preparation := map[string][]string{}, map[string]string{}
	var compiling []string
	for _, rule := range makeRule.FindAllStringSubmatch(string(makefile), -1) {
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
