package users

import (
	"context"

	"github.com/spf13/cobra"

	"quorate/ui/cli/kit"
)

// askNewPassword asks for a password twice.
func askNewPassword(ctx context.Context, a *kit.App) (string, error) {
	password, err := a.PromptLine(ctx, "New password: ", true)
	if err != nil {
		return "", err
	}
	again, err := a.PromptLine(ctx, "Repeat the password: ", true)
	if err == nil && again != password {
		err = kit.UsageError("the two passwords differ, so nothing was done")
	}
	return password, err
}

// passwordFlags are the ways to give a new password. It is never an argument, which other users could see.
type passwordFlags struct {
	ask  bool
	file string
}

func (p *passwordFlags) add(cmd *cobra.Command) {
	cmd.Flags().BoolVar(&p.ask, "ask-password", false, "ask for the user's password")
	cmd.Flags().StringVar(&p.file, "password-file", "", "`file` with the user's password, or - for standard input")
	cmd.MarkFlagsMutuallyExclusive("ask-password", "password-file")
}

func (p *passwordFlags) given() bool { return p.ask || p.file != "" }

func (p *passwordFlags) read(ctx context.Context, a *kit.App) (string, error) {
	if p.ask {
		return askNewPassword(ctx, a)
	}
	return kit.ReadSecret(p.file, a.In)
}
