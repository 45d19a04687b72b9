package cli

import (
	"context"
	"fmt"
	"os"
	"strings"

	"connectrpc.com/connect"
	"github.com/spf13/cobra"

	"quorate/cluster/api/apipb"
	"quorate/cluster/client"
)

type cmdVMScreenshot struct{ app *app }

func (c *cmdVMScreenshot) command() *cobra.Command {
	return &cobra.Command{
		Use: "screenshot NAME FILE", Short: "Save a screenshot of a VM", Args: cobra.ExactArgs(2),
		Long:    "Saves a VM's screen to a PNG file on this computer, on whichever node the VM runs.",
		Example: "  clusterctl vm screenshot vWS08-SQL01 screen.png",
		ValidArgsFunction: func(cmd *cobra.Command, args []string, word string) ([]string, cobra.ShellCompDirective) {
			if len(args) == 1 {
				return []string{"png"}, cobra.ShellCompDirectiveFilterFileExt
			}
			return firstArgOnly(c.app.names(machineNames))(cmd, args, word)
		},
		RunE: c.app.once(c.run),
	}
}

func (c *cmdVMScreenshot) run(ctx context.Context, cl *client.Client, args []string) error {
	res, err := cl.Cluster.VmScreenshot(ctx, connect.NewRequest(&apipb.VmScreenshotRequest{Name: args[0]}))
	if err != nil {
		return err
	}
	if err := os.WriteFile(args[1], res.Msg.Png, 0o600); err != nil { // the screenshot may show a secret
		return fmt.Errorf("save the screenshot: %w", err)
	}
	if c.app.asJSON() {
		return c.app.printJSON(map[string]string{"name": args[0], "file": args[1]})
	}
	c.app.printf("The screen of %s is in %s.\n", clean(args[0]), clean(args[1]))
	return nil
}

type cmdVMSendKeys struct{ app *app }

func (c *cmdVMSendKeys) command() *cobra.Command {
	return &cobra.Command{
		Use: "send-keys NAME KEYS...", Short: "Press keys on a VM's keyboard", Args: cobra.MinimumNArgs(2),
		Long: `Presses keys on a VM's keyboard, on whichever node it runs. Keys joined by a hyphen are pressed
together. Several arguments are pressed one after the other. Keys are letters, digits, f1 to f12,
and names such as enter, tab, esc, space, up, delete, ctrl, alt, shift and win.`,
		Example:           "  clusterctl vm send-keys vWS08-SQL01 ctrl-alt-delete\n  clusterctl vm send-keys web1 r o o t enter",
		ValidArgsFunction: firstArgOnly(c.app.names(machineNames)),
		RunE:              c.app.once(c.run),
	}
}

func (c *cmdVMSendKeys) run(ctx context.Context, cl *client.Client, args []string) error {
	if _, err := cl.Cluster.VmSendKeys(ctx, connect.NewRequest(&apipb.VmSendKeysRequest{Name: args[0], Keys: args[1:]})); err != nil {
		return err
	}
	if c.app.asJSON() {
		return c.app.printJSON(joined{map[string]string{"name": args[0]}, map[string][]string{"keys": args[1:]}})
	}
	c.app.printf("Sent to %s: %s.\n", clean(args[0]), clean(strings.Join(args[1:], " ")))
	return nil
}
