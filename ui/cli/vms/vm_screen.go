package vms

import (
	"context"
	"fmt"
	"os"
	"strings"

	"connectrpc.com/connect"
	"github.com/spf13/cobra"

	"quorate/cluster/api/apipb"
	"quorate/cluster/client"
	"quorate/resources/vm/keyboard"
	"quorate/ui/cli/kit"
)

type cmdVMScreenshot struct{ app *kit.App }

func (c *cmdVMScreenshot) Command() *cobra.Command {
	return &cobra.Command{
		Use: "screenshot NAME FILE", Short: "Save a screenshot of a VM", Args: cobra.ExactArgs(2),
		Long:    "Saves a VM's screen to a PNG file on this computer, on whichever node the VM runs.",
		Example: "  clusterctl vm screenshot vWS08-SQL01 screen.png",
		ValidArgsFunction: func(cmd *cobra.Command, args []string, word string) ([]string, cobra.ShellCompDirective) {
			if len(args) == 1 {
				return []string{"png"}, cobra.ShellCompDirectiveFilterFileExt
			}
			return kit.FirstArgOnly(c.app.CompleteFromStatus(kit.VMNames))(cmd, args, word)
		},
		RunE: c.app.SingleRequest(c.run),
	}
}

func (c *cmdVMScreenshot) run(ctx context.Context, cl *client.Client, args []string) error {
	res, err := cl.Cluster.VmScreenshot(ctx, connect.NewRequest(&apipb.VmScreenshotRequest{Name: args[0]}))
	if err != nil || c.app.Check { // the call only reads, so a preview does not stop at it
		return err
	}
	if err := os.WriteFile(args[1], res.Msg.Png, 0o600); err != nil { // the screenshot may show a secret
		return fmt.Errorf("save the screenshot: %w", err)
	}
	if c.app.WantsJSON() {
		return c.app.PrintJSON(map[string]string{"name": args[0], "file": args[1]})
	}
	c.app.Printf("The screen of %s is in %s.\n", kit.Sanitize(args[0]), kit.Sanitize(args[1]))
	return nil
}

type cmdVMSendKeys struct{ app *kit.App }

func (c *cmdVMSendKeys) Command() *cobra.Command {
	return &cobra.Command{
		Use: "send-keys NAME KEYS...", Short: "Press keys on a VM's keyboard", Args: cobra.MinimumNArgs(2),
		Long: `Presses keys on a VM's keyboard, on whichever node it runs. Keys joined by a hyphen are pressed
together. Several arguments are pressed one after the other. Keys are letters, digits, f1 to f12,
and names such as enter, tab, esc, space, up, delete, ctrl, alt, shift and win.`,
		Example:           "  clusterctl vm send-keys vWS08-SQL01 ctrl-alt-delete\n  clusterctl vm send-keys web1 r o o t enter",
		ValidArgsFunction: kit.FirstArgOnly(c.app.CompleteFromStatus(kit.VMNames)),
		RunE:              c.app.SingleRequest(c.run),
	}
}

func (c *cmdVMSendKeys) run(ctx context.Context, cl *client.Client, args []string) error {
	if _, err := cl.Cluster.VmSendKeys(ctx, connect.NewRequest(&apipb.VmSendKeysRequest{Name: args[0], Keys: args[1:]})); err != nil {
		return err
	}
	if c.app.WantsJSON() {
		return c.app.PrintJSON(kit.MergedJSON{map[string]string{"name": args[0]}, map[string][]string{"keys": args[1:]}})
	}
	c.app.Printf("Sent to %s: %s.\n", kit.Sanitize(args[0]), kit.Sanitize(strings.Join(args[1:], " ")))
	return nil
}

type cmdVMType struct {
	app   *kit.App
	req   apipb.VmSendKeysRequest
	enter bool
}

func (c *cmdVMType) Command() *cobra.Command {
	cmd := &cobra.Command{
		Use: "type NAME", Short: "Type a text, such as a password, on a VM's keyboard", Args: cobra.ExactArgs(1),
		Long: `Reads a line from the terminal without showing it, or from the standard input, and types it. The
guest must use the layout that the VM's setting keyboard names.`,
		Example:           "  clusterctl vm type dc1 --enter\n  clusterctl vm type dc1 --keyboard de",
		ValidArgsFunction: kit.FirstArgOnly(c.app.CompleteFromStatus(kit.VMNames)),
		RunE:              c.app.LongRunning(c.run),
	}
	cmd.Flags().StringVar(&c.req.Layout, "keyboard", "", "the guest's `layout`, as in de (default: that of the VM)")
	cmd.Flags().BoolVar(&c.enter, "enter", false, "press Enter after the text")
	kit.CompleteFlag(cmd, "keyboard", cobra.FixedCompletions(keyboard.Layouts, cobra.ShellCompDirectiveNoFileComp))
	return cmd
}

func (c *cmdVMType) run(ctx context.Context, cl *client.Client, args []string) (err error) {
	c.req.Name = args[0]
	if c.req.Text, err = c.app.PromptLine(ctx, "Text: ", true); err != nil {
		return err
	}
	if c.enter {
		c.req.Text += "\n"
	}
	if c.req.Text == "" {
		return kit.UsageError("the text is empty")
	}
	if _, err := cl.Cluster.VmSendKeys(ctx, connect.NewRequest(&c.req)); err != nil {
		return err
	} else if c.app.WantsJSON() {
		return c.app.PrintJSON(map[string]string{"name": args[0]})
	}
	c.app.Printf("The text was typed on %s.\n", kit.Sanitize(args[0]))
	return nil
}
