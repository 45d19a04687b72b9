package main

import (
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"quorate/test/lab"
)

func (a *app) up() *cobra.Command {
	var o lab.Options
	var console bool
	cmd := &cobra.Command{
		Use: "up", Short: "Start a lab", Args: args(cobra.NoArgs),
		RunE: func(cmd *cobra.Command, _ []string) error {
			o.Name, o.Dir = a.name, a.labDir()
			begin := time.Now()
			l, err := lab.Up(cmd.Context(), o)
			if err != nil {
				return err
			}
			if err := l.AwaitReady(cmd.Context()); err != nil {
				return fmt.Errorf("%w; the lab is left for inspection, and clusterlab down removes it", err)
			}
			fmt.Fprintf(cmd.OutOrStdout(), "The lab is running in %s after %.1f s: nodes %v, SAN at %s.\n",
				l.Dir(), time.Since(begin).Seconds(), l.Nodes(), lab.Portal)
			if console {
				return offerConsole(cmd.OutOrStdout(), l.Dir())
			}
			return nil
		},
	}
	f := cmd.Flags()
	f.IntVar(&o.Nodes, "nodes", 2, "number of nodes")
	f.StringVar(&o.SAN, "san", lab.SANTgt, "iSCSI target of the SAN: tgt, or lio (of the Linux kernel, in a QEMU guest: slower and stricter)")
	f.StringVar(&o.Bin, "bin", "", "directory with clusterd, noded and clusterctl (default: that of clusterlab)")
	f.BoolVar(&o.NoDaemons, "no-daemons", false, "start nodes without clusterd and noded")
	f.BoolVar(&console, "console", false, "make the web console reachable at 127.0.0.1:7443, or at a free port")
	f.StringVar(&o.Cache, "cache", "", "directory for downloads")
	return cmd
}

func (a *app) down() *cobra.Command {
	return &cobra.Command{
		Use: "down", Short: "Stop the lab and remove everything", Args: args(cobra.NoArgs),
		RunE: func(*cobra.Command, []string) error { return lab.Down(a.labDir()) },
	}
}
