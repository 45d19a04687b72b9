// Package cloudinit builds the ISO image from which cloud-init configures a new VM on its first boot. It uses
// the NoCloud data source (https://docs.cloud-init.io/en/latest/reference/datasources/nocloud.html): a file
// system with the label CIDATA and the files user-data, meta-data and network-config.
//
// clusterctl uses it to validate user input before sending a request. The API of clusterd validates the input
// again and writes the image to the VM's directory.
//
// Caveat: cloud-init ignores user data in an unknown format, so the VM would start without its users and
// keys.
package cloudinit

import (
	"bytes"
	"compress/gzip"
	"fmt"
	"io"
	"net/netip"
	"regexp"
	"slices"
	"strings"

	"go.yaml.in/yaml/v4"

	"quorate/internal/catalog"
	"quorate/internal/input/edited"
)

// Size limits for the contents of an image, in bytes.
const (
	MaxUserData = 256 << 10
	MaxKeys     = 64 << 10
)

// Config holds the user's cloud-init settings for a VM.
type Config struct {
	// UserData is a file for cloud-init, such as a #cloud-config; empty: none.
	UserData []byte
	// Keys holds public SSH keys, one per line. They are installed for the image's default user.
	Keys []byte
	// Hostname is the guest's host name. If it is empty, the guest keeps the name from its image.
	Hostname string
	// Address is the static address of the first NIC with its prefix length, Gateway its router, and DNS its
	// name servers. Without an address the guest uses DHCP.
	Address, Gateway string
	DNS              []string
}

// Empty reports whether nothing is configured, in which case no ISO image is needed.
func (c Config) Empty() bool {
	return len(c.UserData)+len(c.Keys)+len(c.Hostname)+len(c.Address)+len(c.Gateway)+len(c.DNS) == 0
}

// files returns the contents of the ISO image by file name. id is the instance ID: cloud-init configures a
// disk again when it changes. mac is the address of the first NIC.
func (c Config) files(id, mac string) (map[string][]byte, error) {
	user, err := c.userData()
	if err != nil {
		return nil, err
	}
	keys, err := c.keys()
	if err != nil {
		return nil, err
	}
	network, err := c.network(mac)
	if err != nil {
		return nil, err
	}
	if c.Hostname != "" && !IsHostname(c.Hostname) {
		return nil, catalog.HostNameInvalid.Err(c.Hostname)
	}
	out := map[string][]byte{"user-data": user}
	if out["meta-data"], err = yaml.Marshal(meta{id, c.Hostname, keys}); err == nil && network != nil {
		out["network-config"], err = yaml.Marshal(network)
	}
	return out, err
}

// meta is the file meta-data.
type meta struct {
	ID       string   `yaml:"instance-id"`
	Hostname string   `yaml:"local-hostname,omitempty"`
	Keys     []string `yaml:"public-keys,omitempty"`
}

// Check returns an error for settings that cloud-init would not understand. cards is the number of the VM's
// NICs.
func (c Config) Check(cards int) error {
	if c.Address != "" && cards == 0 {
		return catalog.AddressNeedsNIC.Err(c.Address)
	}
	_, err := c.files("", "")
	return err
}

// userDataPrefixes are the prefixes of user data that cloud-init recognizes ("User-data formats" in its
// documentation).
var userDataPrefixes = []string{
	"#!", "#include", "#cloud-config-archive", "#cloud-config-jsonp", "#cloud-boothook", "#part-handler", "## template: jinja",
	"Content-Type:", "MIME-Version:",
}

const cloudConfig = "#cloud-config"

// userData returns the user data in UTF-8, with the line endings that cloud-init and shells expect.
func (c Config) userData() ([]byte, error) {
	if len(c.UserData) > MaxUserData {
		return nil, catalog.CloudInitTooLarge.Err(len(c.UserData), MaxUserData)
	}
	file, err := unpack(c.UserData)
	if err != nil {
		return nil, err
	}
	text := bytes.ReplaceAll(edited.Text(file), []byte("\r\n"), []byte("\n"))
	// cloud-init skips white space before the first line, and ignores its case (type_from_starts_with in handlers/__init__.py).
	// The kernel does not skip it before the #! of a script.
	if text = bytes.TrimLeft(text, " \t\r\n"); len(text) == 0 {
		return []byte(cloudConfig + "\n{}\n"), nil
	}
	first, _, _ := strings.Cut(string(text), "\n")
	begins := func(kind string) bool { return strings.HasPrefix(strings.ToLower(first), strings.ToLower(kind)) }
	if slices.ContainsFunc(userDataPrefixes, begins) {
		return text, nil
	}
	if !begins(cloudConfig) {
		return nil, catalog.CloudInitFirstLine.Err(fmt.Sprintf("%.40q", first), cloudConfig)
	}
	var keys map[string]any
	if err := yaml.Unmarshal(text, &keys); err != nil {
		return nil, catalog.CloudInitNotYaml.Err(err)
	}
	return text, nil
}

// unpack decompresses user data in gzip, which cloud-init accepts too ("Gzip compressed content" in "User-data formats").
func unpack(file []byte) ([]byte, error) {
	if !bytes.HasPrefix(file, []byte("\x1f\x8b")) {
		return file, nil
	}
	r, err := gzip.NewReader(bytes.NewReader(file))
	if err == nil {
		file, err = io.ReadAll(io.LimitReader(r, MaxUserData+1))
	}
	if err != nil || len(file) > MaxUserData {
		return nil, catalog.CloudInitBadGzip.Err(MaxUserData)
	}
	return file, nil
}

// hostname matches a host name according to RFC 1123, 2.1, with or without a domain.
var hostname = regexp.MustCompile(`^([A-Za-z0-9]([A-Za-z0-9-]{0,61}[A-Za-z0-9])?\.)*[A-Za-z0-9]([A-Za-z0-9-]{0,61}[A-Za-z0-9])?$`)

// IsHostname reports whether name is a valid host name.
func IsHostname(name string) bool { return len(name) <= 253 && hostname.MatchString(name) }

type (
	// network is "Networking config Version 2" of cloud-init's documentation.
	network struct {
		Version   int                 `yaml:"version"`
		Ethernets map[string]ethernet `yaml:"ethernets"`
	}
	ethernet struct {
		Match       map[string]string   `yaml:"match"`
		SetName     string              `yaml:"set-name"`
		Addresses   []string            `yaml:"addresses"`
		Routes      []route             `yaml:"routes,omitempty"`
		Nameservers map[string][]string `yaml:"nameservers,omitempty"`
	}
	route struct {
		To  string `yaml:"to"`
		Via string `yaml:"via"`
	}
)

// network returns the network configuration, or nil if the guest uses DHCP.
func (c Config) network(mac string) (*network, error) {
	if c.Address == "" {
		if c.Gateway != "" || len(c.DNS) > 0 {
			return nil, catalog.GatewayNeedsAddress.Err()
		}
		return nil, nil
	}
	address, err := netip.ParsePrefix(strings.TrimSpace(c.Address))
	if err != nil {
		return nil, catalog.GuestAddressInvalid.Err(c.Address)
	}
	eth := ethernet{Match: map[string]string{"macaddress": mac}, SetName: "eth0", Addresses: []string{address.String()}}
	if c.Gateway != "" {
		gateway, err := netip.ParseAddr(strings.TrimSpace(c.Gateway))
		switch {
		case err != nil:
			return nil, catalog.GatewayInvalid.Err(c.Gateway)
		case gateway == address.Addr():
			return nil, catalog.GatewayIsOwnAddress.Err(gateway)
		case !address.Contains(gateway) && (!address.Addr().Is6() || !gateway.IsLinkLocalUnicast()):
			return nil, catalog.GatewayOutside.Err(gateway, address.Masked())
		}
		everything := "0.0.0.0/0"
		if address.Addr().Is6() {
			everything = "::/0"
		}
		eth.Routes = []route{{everything, gateway.String()}}
	}
	var servers []string
	for _, name := range c.DNS {
		server, err := netip.ParseAddr(strings.TrimSpace(name))
		if err != nil {
			return nil, catalog.NameServerInvalid.Err(name)
		}
		servers = append(servers, server.String())
	}
	if servers != nil {
		eth.Nameservers = map[string][]string{"addresses": servers}
	}
	return &network{2, map[string]ethernet{"eth0": eth}}, nil
}
