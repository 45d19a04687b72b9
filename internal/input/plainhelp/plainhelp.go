// Package plainhelp makes a program's help list a boolean flag as --force. On its own, pflag prints --force[=true|false].
package plainhelp

import (
	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// Apply changes the help of a command and of all commands below it.
func Apply(root *cobra.Command) {
	help := root.HelpFunc()
	// The flags are changed when the help is printed, because cobra adds --help and the completion commands only during Execute.
	root.SetHelpFunc(func(cmd *cobra.Command, args []string) {
		cmd.LocalFlags().VisitAll(wrap)
		cmd.InheritedFlags().VisitAll(wrap)
		help(cmd, args)
	})
}

func wrap(f *pflag.Flag) {
	if _, isBool := f.Value.(interface{ IsBoolFlag() bool }); isBool {
		f.Value = value{f.Value}
	}
}

// value hides the method IsBoolFlag, from which pflag decides to print the suffix.
type value struct{ pflag.Value }
