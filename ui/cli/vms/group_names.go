package vms

import (
	"context"
	"fmt"
	"strings"

	"connectrpc.com/connect"
	"github.com/spf13/cobra"

	"quorate/cluster/api/apipb"
	"quorate/cluster/client"
	"quorate/resources"
	"quorate/ui/cli/kit"
)

type cmdGroupNames struct{ app *kit.App }

func (c *cmdGroupNames) Command() *cobra.Command {
	return &cobra.Command{
		Use: "names [HOST]", Short: "List the names of groups with their addresses, in the format of /etc/hosts", Args: cobra.MaximumNArgs(1),
		Long: `Lists the host names that groups have (resources of type name) with their addresses, or only one
of them. Use the lines in /etc/hosts on computers whose DNS server does not know the names.`,
		Example:           "  clusterctl group names\n  clusterctl --cluster cluster1 group names shop.example.com",
		ValidArgsFunction: kit.FirstArgOnly(c.app.CompleteFromStatus(hostNames)),
		RunE:              c.app.SingleRequest(c.run),
	}
}

// nameJSON describes a name resource and the group that it belongs to.
type nameJSON struct {
	Host      string   `json:"host"`
	Addresses []string `json:"addresses"`
	Group     string   `json:"group"`
	State     string   `json:"state"` // state of the name: offline, starting, online, stopping, failed
}

// groupNamesOf returns the host names of all groups.
func groupNamesOf(s *apipb.StatusResponse) []nameJSON {
	out := []nameJSON{}
	for _, g := range s.Groups {
		for _, r := range g.Resources {
			if r.Type == resources.TypeName {
				out = append(out, nameJSON{r.Settings["host"], kit.OrEmpty(r.Addresses), g.Name, r.State})
			}
		}
	}
	return out
}

func hostNames(s *apipb.StatusResponse) []string {
	return kit.Map(groupNamesOf(s), func(n nameJSON) string { return n.Host })
}

func (c *cmdGroupNames) run(ctx context.Context, cl *client.Client, args []string) error {
	s, err := c.app.FetchStatus(ctx, cl)
	if err != nil {
		return err
	}
	all := groupNamesOf(s)
	if len(args) > 0 {
		var one []nameJSON
		for _, n := range all {
			if strings.EqualFold(n.Host, args[0]) {
				one = append(one, n)
			}
		}
		if all = one; len(all) == 0 {
			return connect.NewError(connect.CodeNotFound, fmt.Errorf("no group has the name %q: see `clusterctl group names`", args[0]))
		}
	}
	if c.app.WantsJSON() {
		return c.app.PrintJSON(all)
	}
	for _, n := range all {
		for _, address := range n.Addresses {
			c.app.Printf("%s\t%s\t# %s, %s\n", address, n.Host, n.Group, n.State)
		}
	}
	return nil
}
