package vms

import (
	"fmt"
	"io"
	"os"
	"strings"

	"github.com/spf13/cobra"

	"quorate/cluster/api/apipb"
	"quorate/resources/vm/cloudinit"
	"quorate/ui/cli/kit"
)

// cloudInitFlags are the flags for the cloud-init configuration that a new VM reads at its first boot.
type cloudInitFlags struct {
	req  apipb.CloudInit
	file string
	keys []string
}

// add adds the flags to a command.
func (c *cloudInitFlags) add(cmd *cobra.Command) {
	f := cmd.Flags()
	f.StringVar(&c.file, "cloud-init", "", "`file` on this computer with a #cloud-config for the first boot")
	f.StringArrayVar(&c.keys, "ssh-key", nil, "`file` on this computer with public SSH keys for the image's user; can be repeated")
	f.StringVar(&c.req.Hostname, "hostname", "", "with cloud-init: host `name` of the guest (default: the VM's name)")
	f.StringVar(&c.req.Address, "address", "", "with cloud-init: static `address` of the first NIC, as in 192.0.2.10/24 (default: by DHCP)")
	f.StringVar(&c.req.Gateway, "gateway", "", "with --address: `address` of the router")
	f.StringSliceVar(&c.req.Dns, "dns", nil, "with --address: `address` of a name server; can be repeated")
	for _, flag := range []string{"hostname", "address", "gateway", "dns"} {
		kit.CompleteFlag(cmd, flag, cobra.NoFileCompletions)
	}
}

// request returns the cloud-init configuration given by the flags, or nil if no flag was given.
func (c *cloudInitFlags) request(cards int) (*apipb.CloudInit, error) {
	var err error
	if c.file != "" {
		if c.req.UserData, err = readSmall(c.file, cloudinit.MaxUserData); err != nil {
			return nil, err
		}
	}
	for _, name := range c.keys {
		text, err := readSmall(name, cloudinit.MaxKeys)
		if err != nil {
			return nil, err
		}
		// Each file has its own encoding. The keys are sent in OpenSSH's form, which nodes of every version read.
		keys, err := cloudinit.ParseKeys(text)
		if err != nil {
			return nil, kit.UsageError("--ssh-key %s: %v", name, err)
		}
		c.req.SshKeys = append(c.req.SshKeys, strings.Join(keys, "\n")+"\n"...)
	}
	conf := cloudinit.Config{
		UserData: c.req.UserData, Keys: c.req.SshKeys, Hostname: c.req.Hostname, Address: c.req.Address, Gateway: c.req.Gateway, DNS: c.req.Dns,
	}
	if conf.Empty() && c.file != "" {
		return nil, kit.UsageError("--cloud-init %s is empty: write a #cloud-config into it, or leave out the flag", c.file)
	}
	if conf.Empty() {
		return nil, nil
	}
	if err := conf.Check(cards); err != nil { // checked locally, so that a private key never leaves this computer
		return nil, kit.UsageError("%v", err)
	}
	return &c.req, nil
}

// readSmall reads a file, and fails if the file is larger than the given number of bytes.
func readSmall(name string, most int64) ([]byte, error) {
	f, err := os.Open(name)
	if err != nil {
		return nil, kit.UsageError("%v", err)
	}
	defer f.Close()
	text, err := io.ReadAll(io.LimitReader(f, most+1))
	switch {
	case err != nil:
		return nil, fmt.Errorf("read %s: %w", name, err)
	case int64(len(text)) > most:
		return nil, kit.UsageError("%s has more than %d bytes", name, most)
	}
	return text, nil
}
