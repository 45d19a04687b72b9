package kit

import "github.com/spf13/cobra"

// Maker creates a command.
type Maker interface{ Command() *cobra.Command }

// onlySubcommands is the annotation of a command that takes no arguments of its own.
const onlySubcommands = "only-subcommands"

// Noun makes a command that only has subcommands. The package cli adds the check that refuses an unknown one.
func Noun(use, short, long, example string, verbs ...Maker) *cobra.Command {
	cmd := &cobra.Command{
		Use: use, Short: short, Long: long, Example: example,
		Annotations: map[string]string{onlySubcommands: "yes"},
		RunE:        func(cmd *cobra.Command, _ []string) error { return cmd.Help() },
	}
	for _, v := range verbs {
		cmd.AddCommand(v.Command())
	}
	cmd.SuggestionsMinimumDistance = 2
	return cmd
}

// HasOnlySubcommands reports whether a command was made by Noun.
func HasOnlySubcommands(cmd *cobra.Command) bool { return cmd.Annotations[onlySubcommands] != "" }

// ArgsAsFlagValues accepts arguments as values of a flag: users write `node add s3`, because they also
// write `node show s3`.
func ArgsAsFlagValues(flag string, most int) cobra.PositionalArgs {
	return func(cmd *cobra.Command, args []string) error {
		if len(args) > most || most == 1 && len(args) == 1 && cmd.Flags().Changed(flag) {
			return cobra.NoArgs(cmd, args)
		}
		for _, arg := range args {
			if err := cmd.Flags().Set(flag, arg); err != nil {
				return err
			}
		}
		return nil
	}
}

// Must panics on an error that only a bug in this program can cause.
func Must(err error) {
	if err != nil {
		panic(err)
	}
}
