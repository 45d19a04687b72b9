package kit

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"quorate/cluster/client"
)

// connect connects to the cluster that --cluster names, or to clusterd on this node.
func (a *App) connect() (*client.Client, error) {
	if !a.IsRemote() {
		return client.Local(a.Socket), nil
	}
	dir, err := client.ConfigDir()
	if err != nil {
		return nil, err
	}
	name := a.ClusterName
	if name == "" {
		if name, err = onlyCluster(dir); err != nil {
			return nil, err
		}
	}
	c, err := client.FindConfig(dir, name)
	if errors.Is(err, client.ErrNoConfig) {
		return nil, NewStatusError(client.ExitNotFound, "--cluster: "+err.Error())
	}
	if err != nil {
		return nil, err
	}
	a.Access = &c
	return client.Remote(c)
}

// IsRemote reports whether commands go to a cluster over the network, which cannot read this computer's files.
func (a *App) IsRemote() bool { return a.ClusterName != "" || a.OS != "linux" }

// onlyCluster returns the default of --cluster on a computer that cannot be a node.
func onlyCluster(dir string) (string, error) {
	switch names := client.ConfiguredClusters(dir); len(names) {
	case 0:
		return "", NewStatusError(client.ExitNotFound, fmt.Sprintf("there is no access file in %s: sign in with `clusterctl login ADDRESS`. "+
			"Commands that set up a server or a cluster need a node: run them there as root", dir))
	case 1:
		return names[0], nil
	default:
		return "", UsageError("this computer has access to several clusters (%s): choose one with --cluster", strings.Join(names, ", "))
	}
}

// confirmOwner asks for an owner's credentials if --as-owner is given. Root on a node needs none.
func (a *App) confirmOwner(ctx context.Context, c *client.Client) error {
	if !a.AsOwner || a.Access == nil {
		return nil
	}
	password, err := a.PromptLine(ctx, "Your password: ", true)
	if err != nil {
		return err
	}
	code, err := a.PromptLine(ctx, "Code of your second factor: ", false)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, CallTimeout)
	defer cancel()
	return c.ConfirmOwner(ctx, password, code)
}

const (
	// renewTimeout limits how long a command waits for the renewal of the user's certificate before it exits.
	renewTimeout = 10 * time.Second
	// warnOfExpiry is how long before a certificate expires the user is warned that its renewal failed.
	warnOfExpiry = 30 * 24 * time.Hour
)

// renewCertificate renews the certificate with which the user just connected, if the renewal is due.
func (a *App) renewCertificate(ctx context.Context, c *client.Client) {
	ctx, cancel := context.WithTimeout(ctx, renewTimeout)
	defer cancel()
	err := a.Access.Renew(ctx, c, a.Now())
	if expires := a.Access.Expires(); err != nil && a.Now().After(expires.Add(-warnOfExpiry)) {
		_, why := client.Explain(err)
		a.PrintError("your certificate for cluster " + a.Access.Cluster + " expires on " + expires.In(a.Zone).Format(time.DateOnly) +
			" and could not be renewed: " + why + ". Get another with `clusterctl user add` as root on a node")
	}
}
