package test

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// integerFlag matches the definition of an integer flag.
var integerFlag = regexp.MustCompile(`\.(Int|Uint)(64)?(Var\(&|\(")`)

// TestProgramsHaveNoOctalFlags covers the programs with the standard package flag, which decimalflag cannot change.
func TestProgramsHaveNoOctalFlags(t *testing.T) {
	var files []string
	for _, pattern := range []string{"../cmd/*/*.go", "../ui/cli/*.go", "../ui/cli/*/*.go"} {
		matches, _ := filepath.Glob(pattern)
		if len(matches) == 0 {
			t.Errorf("%s matches no file", pattern)
		}
		files = append(files, matches...)
	}
	found := 0
	for _, file := range files {
		source, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		if !strings.Contains(string(source), "\t\"flag\"\n") || strings.HasSuffix(file, "_test.go") {
			continue
		}
		found++
		if integerFlag.Match(source) {
			t.Errorf("%s has an integer flag, which would read 010 as 8: use flag.Func with quantity.Unpad", file)
		}
	}
	if found < 2 {
		t.Errorf("found %d files with the package flag, want those of clusterd and noded", found)
	}
}
