package screen

import (
	"cmp"
	"context"
	"crypto/sha256"
	"crypto/tls"
	"fmt"
	"net"
	"slices"
	"strings"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"quorate/host/network/netbridge"
	"quorate/internal/input/edited"
	"quorate/ui/appliance/setup"
)

// defaultListen repeats options.DefaultConsoleListen, which only clusterd may import.
const defaultListen = ":7443"

// ownAddresses omits secondary addresses, which are the cluster's.
func ownAddresses() (hosts []string) {
	management := currentNetwork(setup.Server{}).Address
	all, _ := netbridge.Dump(func() ([]netlink.Addr, error) { return netlink.AddrList(nil, unix.AF_INET) }) // the next poll retries
	for _, a := range all {
		switch {
		case !a.IP.IsGlobalUnicast():
		case a.IPNet.String() == management || management == setup.DHCP && a.Flags&unix.IFA_F_PERMANENT == 0:
			hosts = slices.Insert(hosts, 0, a.IP.String())
		case a.Flags&unix.IFA_F_SECONDARY == 0:
			hosts = append(hosts, a.IP.String())
		}
	}
	return hosts
}

// probeConsole returns the console's URL at an address of this server, and the fingerprint that a browser sees there. ConsoleLogin
// knows both, but each call of it issues a code.
func (s *screen) probeConsole(ctx context.Context, host string) (url, fingerprint string) {
	var config struct {
		Console struct {
			Listen string `yaml:"listen"`
		} `yaml:"console"`
	}
	_ = edited.Lenient([]byte(s.Read("/etc/quorate/clusterd.yaml")), &config) // clusterd reports errors in its file
	listener, port, err := net.SplitHostPort(cmp.Or(config.Console.Listen, defaultListen))
	if err != nil {
		return "off", ""
	}
	if ip := net.ParseIP(listener); ip != nil && !ip.IsUnspecified() {
		host = listener
	}
	address := net.JoinHostPort(host, port)
	url = "https://" + address + "/"
	dialer := tls.Dialer{Config: &tls.Config{InsecureSkipVerify: true}} // the connection does not leave this server
	conn, err := dialer.DialContext(ctx, "tcp", address)
	if err != nil {
		return url + " (does not respond)", ""
	}
	defer conn.Close()
	sum := sha256.Sum256(conn.(*tls.Conn).ConnectionState().PeerCertificates[0].Raw)
	return url, strings.ReplaceAll(fmt.Sprintf("% X", sum[:]), " ", ":")
}
