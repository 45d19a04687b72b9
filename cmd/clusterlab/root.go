package main

import (
	"cmp"
	"os"

	"github.com/spf13/cobra"

	"quorate/internal/input/decimalflag"
	"quorate/internal/input/plainhelp"
	"quorate/test/lab"
)

// app holds the settings that all commands share.
type app struct{ dir, name string }

func newRoot() *cobra.Command {
	a := &app{}
	root := &cobra.Command{
		Use:   "clusterlab",
		Short: "Run a test cluster on this host: nodes, networks and a SAN",
		Long: `clusterlab starts servers s1, s2, ... and a SAN on this host, each in its own namespaces, with the
networks of a real installation: clients (192.168.100.0/24), storage (192.168.0.0/24, the SAN is
at 192.168.0.1:3260) and migration (192.168.101.0/24). It needs root. "clusterlab down" removes
everything again.`,
		SilenceErrors: true, SilenceUsage: true, Args: args(cobra.NoArgs),
		RunE: func(cmd *cobra.Command, _ []string) error { return cmd.Help() },
	}
	root.PersistentFlags().StringVar(&a.dir, "dir", os.Getenv("CLUSTERLAB_DIR"),
		"directory of the lab (CLUSTERLAB_DIR; default /var/tmp/quorate-lab[-NAME])")
	root.PersistentFlags().StringVar(&a.name, "name", os.Getenv("CLUSTERLAB_NAME"),
		"name of the lab, to run several at the same time (CLUSTERLAB_NAME)")
	root.SetFlagErrorFunc(func(_ *cobra.Command, err error) error { return usageError{err} })
	root.AddCommand(a.up(), a.down(), a.status(), a.exec(), a.logs(), a.cut(), a.heal(), a.san(), a.daemon(), a.forwardConsole())
	root.AddCommand(a.powerCommands()...)
	decimalflag.Apply(root)
	plainhelp.Apply(root)
	return root
}

func (a *app) labDir() string { return cmp.Or(a.dir, lab.DefaultDir(a.name)) }

func (a *app) open() (*lab.Lab, error) { return lab.Open(a.labDir()) }

// args wraps a cobra argument check so that a failure is reported as a usage error.
func args(check cobra.PositionalArgs) cobra.PositionalArgs {
	return func(cmd *cobra.Command, argv []string) error {
		if err := check(cmd, argv); err != nil {
			return usageError{err}
		}
		return nil
	}
}

// nodes completes the name of a node.
func (a *app) nodes(_ *cobra.Command, argv []string, _ string) ([]string, cobra.ShellCompDirective) {
	l, err := a.open()
	if err != nil || len(argv) > 0 {
		return nil, cobra.ShellCompDirectiveNoFileComp
	}
	return l.Nodes(), cobra.ShellCompDirectiveNoFileComp
}
