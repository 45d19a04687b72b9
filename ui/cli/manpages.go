//go:build manpages

package cli

import (
	"github.com/spf13/cobra"
	"github.com/spf13/cobra/doc"

	"quorate/cluster/client"
	"quorate/ui/cli/kit"
)

func init() { commands = append(commands, manpagesCommand) }

// manpagesCommand returns the command that writes the man pages of all commands. It is compiled in only for package builds.
func manpagesCommand(*kit.App) *cobra.Command {
	return &cobra.Command{
		Use: "manpages FOLDER", Short: "Write a man page for each command", Args: cobra.ExactArgs(1), Hidden: true,
		RunE: func(cmd *cobra.Command, args []string) error {
			root := cmd.Root()
			root.DisableAutoGenTag = true
			return doc.GenManTree(root, &doc.GenManHeader{Section: "1", Source: "Quorate " + client.Version(), Manual: "Quorate"}, args[0])
		},
	}
}
