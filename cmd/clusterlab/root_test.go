package main

import (
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

func TestNoFlagIsOctal(t *testing.T) {
	integers := 0
	for todo := []*cobra.Command{newRoot()}; len(todo) > 0; todo = append(todo[1:], todo[0].Commands()...) {
		todo[0].LocalFlags().VisitAll(func(f *pflag.Flag) {
			if !strings.Contains(f.Value.Type(), "int") {
				return
			}
			integers++
			if err := f.Value.Set("010"); err != nil || f.Value.String() != "10" {
				t.Errorf("%s --%s 010 = %s, %v; want 10", todo[0].CommandPath(), f.Name, f.Value, err)
			}
		})
	}
	if integers == 0 {
		t.Error("found no integer flag")
	}
}
