package users

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/base32"
	"slices"
	"strings"

	"connectrpc.com/connect"
	"github.com/spf13/cobra"

	"quorate/cluster/api/apipb"
	"quorate/cluster/client"
	"quorate/ui/cli/kit"
)

type cmdUserSecondFactor struct {
	app    *kit.App
	remove bool
}

func (c *cmdUserSecondFactor) Command() *cobra.Command {
	cmd := &cobra.Command{
		Use: "second-factor", Short: "Set up, replace or remove your own second factor", Args: cobra.NoArgs,
		Long: `Shows a key for an authenticator app, and asks for its code, for your password, and for a code of
your current second factor if you have one. Then prints ten recovery codes. Your sessions and your
other access files end.`,
		Example: "  clusterctl --cluster ws08r2-cl01 user second-factor",
		RunE:    c.app.LongRunning(c.run),
	}
	cmd.Flags().BoolVar(&c.remove, "remove", false, "remove your second factor")
	return cmd
}

// totpKeySize is the size that OwnSecondFactorSetRequest demands, in bytes.
const totpKeySize = 20

func (c *cmdUserSecondFactor) run(ctx context.Context, cl *client.Client, _ []string) error {
	if c.app.Access == nil {
		return kit.UsageError(
			"root has no second factor: use --cluster, or remove a user's with `clusterctl user set NAME --remove-second-factor`")
	}
	limit := cmp.Or(c.app.Timeout, kit.CallTimeout) // for each call, and not for the typing between them
	asking, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	own, err := cl.Accounts.OwnAccount(asking, connect.NewRequest(&apipb.OwnAccountRequest{}))
	if err != nil {
		return err
	}
	if own.Msg.Account == nil {
		return kit.NewStatusError(client.ExitRefused, "this access file belongs to no user with a password: use one from `clusterctl login`")
	}
	req, err := c.ask(ctx, own.Msg.Account.SecondFactor)
	if err != nil {
		return err
	}
	ctx, cancel = context.WithTimeout(ctx, limit)
	defer cancel()
	res, err := cl.Accounts.OwnSecondFactorSet(ctx, connect.NewRequest(req))
	switch {
	case err != nil:
		return err
	case c.app.WantsJSON():
		return c.app.PrintJSON(kit.MessageJSON(res.Msg))
	case c.remove:
		c.app.Printf("You have no second factor now.\n")
	default:
		c.app.Printf("%s", recoveryCodesText(res.Msg.RecoveryCodes))
	}
	return nil
}

func (c *cmdUserSecondFactor) ask(ctx context.Context, enrolled bool) (req *apipb.OwnSecondFactorSetRequest, err error) {
	req = &apipb.OwnSecondFactorSetRequest{}
	if req.Password, err = c.app.PromptLine(ctx, "Current password: ", true); err != nil {
		return nil, err
	}
	if !c.remove {
		key := make([]byte, totpKeySize)
		rand.Read(key)
		req.Key = base32.StdEncoding.EncodeToString(key)
		if req.Code, err = askCodeOfNewKey(ctx, c.app, req.Key); err != nil {
			return nil, err
		}
	}
	if enrolled {
		req.CurrentCode, err = c.app.PromptLine(ctx, "Code of your current second factor, or a recovery code: ", false)
	}
	return req, err
}

func askCodeOfNewKey(ctx context.Context, a *kit.App, key string) (string, error) {
	var groups []string
	for group := range slices.Chunk([]byte(key), 4) {
		groups = append(groups, string(group))
	}
	return a.PromptLine(ctx, "Type this key into an authenticator app:\n  "+strings.Join(groups, " ")+"\nCode from the app: ", false)
}

func recoveryCodesText(codes []string) string {
	return "The second factor is set up. If you lose your phone, each of these codes signs you in once. They are not shown again.\n  " +
		strings.Join(codes, "\n  ") + "\n"
}
