package cli

import (
	"errors"
	"fmt"
	"strings"

	"quorate/cluster/client"
)

// connect connects to the cluster that --cluster names, or to clusterd on this node.
func (a *app) connect() (*client.Client, error) {
	if !a.remote() {
		return client.Local(a.socket), nil
	}
	dir, err := client.ConfigDir()
	if err != nil {
		return nil, err
	}
	name := a.clusterName
	if name == "" {
		if name, err = onlyCluster(dir); err != nil {
			return nil, err
		}
	}
	c, err := client.FindConfig(dir, name)
	if errors.Is(err, client.ErrNoConfig) {
		return nil, &statusError{client.ExitNotFound, "--cluster: " + err.Error()}
	}
	if err != nil {
		return nil, err
	}
	a.access = &c
	return client.Remote(c)
}

// remote reports whether commands go to a cluster over the network, which cannot read this computer's files.
func (a *app) remote() bool { return a.clusterName != "" || a.system != "linux" }

// onlyCluster returns the default of --cluster on a computer that cannot be a node.
func onlyCluster(dir string) (string, error) {
	switch names := client.ConfiguredClusters(dir); len(names) {
	case 0:
		return "", &statusError{client.ExitNotFound, fmt.Sprintf("there is no access file in %s: sign in with `clusterctl login ADDRESS`. "+
			"Commands that set up a server or a cluster need a node: run them there as root", dir)}
	case 1:
		return names[0], nil
	default:
		return "", usage("this computer has access to several clusters (%s): choose one with --cluster", strings.Join(names, ", "))
	}
}
