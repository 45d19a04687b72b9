package cli

import (
	"errors"
	"fmt"

	"github.com/spf13/cobra"

	"quorate/cluster/api/apipb"
)

// bestNode is the value of --on that leaves the choice to the cluster.
const bestNode = "best"

// placeFlag is the flag --on. The place stays nil unless the flag is given.
type placeFlag struct{ place **apipb.StartPlace }

func (f placeFlag) Type() string { return "node" }

func (f placeFlag) String() string {
	if (*f.place).GetBest() {
		return bestNode
	}
	return (*f.place).GetNode()
}

func (f placeFlag) Set(value string) error {
	switch value {
	case "":
		return errors.New("name a node, or " + bestNode)
	case bestNode:
		*f.place = &apipb.StartPlace{Best: true}
	default:
		*f.place = &apipb.StartPlace{Node: value}
	}
	return nil
}

func (a *app) addPlaceFlag(cmd *cobra.Command, place **apipb.StartPlace, help string) {
	cmd.Flags().Var(placeFlag{place}, "on", help)
	complete(cmd, "on", a.names(func(s *apipb.StatusResponse) []string { return append(nodeNames(s), bestNode) }))
}

// Help texts of --on.
const (
	startOnHelp = "`node` to start on, or best (default: the owner, if there is capacity)"
	ownerOnHelp = "`node` that owns the VM, or best (default: this node, if there is capacity)"
)

// warn prints a warning to the standard error, which leaves JSON intact.
func (a *app) warn(format string, args ...any) {
	_ = printText(a.err, "Warning: "+fmt.Sprintf(format, args...)+"\n") // there is no other place to report that
}

// warnOfOvercommit prints how a start has put a node beyond its limits, unless the text is empty.
func (a *app) warnOfOvercommit(text string) {
	if text != "" {
		a.warn("%s. See `clusterctl placement show`.", text)
	}
}
