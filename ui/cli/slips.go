package cli

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"quorate/internal/input/choice"
)

// explainArgErrors wraps the argument checks of a command and its subcommands so that errors name the missing
// or extra argument.
func explainArgErrors(cmd *cobra.Command) {
	for _, below := range cmd.Commands() {
		explainArgErrors(below)
	}
	check := cmd.Args
	if check == nil || cmd.HasSubCommands() {
		return
	}
	cmd.Args = func(cmd *cobra.Command, args []string) error {
		err := check(cmd, args)
		if err == nil {
			return nil
		}
		for n := range slices.Backward(args) {
			if check(cmd, args[:n]) == nil {
				return extraArgError(args, n)
			}
		}
		if words := requiredArgs(cmd); len(args) < len(words) {
			return fmt.Errorf("%s is missing", strings.Trim(words[len(args)], ".…"))
		}
		return err
	}
}

// extraArgError returns an error that names the first extra argument of a command that takes n arguments.
func extraArgError(args []string, n int) error {
	if n == 0 {
		return fmt.Errorf("unexpected argument %q: put a value after its flag", args[0])
	}
	return fmt.Errorf("unexpected argument %q: put a name with spaces in quotes, as in %q", args[n], args[n-1]+" "+args[n])
}

// requiredArgs returns the required arguments of a command, as named in its usage line.
func requiredArgs(cmd *cobra.Command) (out []string) {
	for _, word := range strings.Fields(cmd.Use)[1:] {
		if strings.HasPrefix(word, "-") || strings.HasPrefix(word, "[") {
			if !strings.Contains(word, "|") {
				break // only flags and optional arguments follow
			}
			continue
		}
		out = append(out, strings.Trim(word, "{}"))
	}
	return out
}

// unknownFlag adds a suggestion to the error for an unknown flag.
func unknownFlag(cmd *cobra.Command, err error) error {
	if err := unknownCommand(cmd); err != nil {
		return err
	}
	var unknown *pflag.NotExistError
	if !errors.As(err, &unknown) || unknown.GetSpecifiedShortnames() != "" {
		return err
	}
	typed := string(flagName(nil, unknown.GetSpecifiedName()))
	var flags []string
	cmd.Flags().VisitAll(func(f *pflag.Flag) { flags = append(flags, f.Name) })
	near := choice.Nearest(typed, flags)
	if i := slices.IndexFunc(flags, func(f string) bool { return strings.HasPrefix(typed, f+"-") }); near == "" && i >= 0 {
		near = flags[i]
	}
	if near == "" {
		return err
	}
	return fmt.Errorf("%w; did you mean --%s?", err, near)
}
