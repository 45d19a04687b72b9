package plainhelp

import (
	"strings"
	"testing"

	"github.com/spf13/cobra"
)

func TestBooleanFlagsHaveNoSuffix(t *testing.T) {
	for _, line := range []string{"--help", "stop --help", "help stop", "completion bash --help"} {
		root := &cobra.Command{Use: "program"}
		root.PersistentFlags().Bool("quiet", false, "print nothing")
		stop := &cobra.Command{Use: "stop", Run: func(*cobra.Command, []string) {}}
		stop.Flags().Bool("force", false, "do not ask")
		root.AddCommand(stop)
		Apply(root)

		var out strings.Builder
		root.SetOut(&out)
		root.SetArgs(strings.Fields(line))
		err := root.Execute()
		if help := out.String(); err != nil || !strings.Contains(help, "--quiet ") || strings.Contains(help, "[=") {
			t.Errorf("program %s = %v, and printed:\n%s\nwant flags without a suffix", line, err, help)
		}
	}
}
