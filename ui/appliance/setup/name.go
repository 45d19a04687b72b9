package setup

import (
	"fmt"
	"regexp"
	"strings"

	"quorate/cluster"
	"quorate/internal/catalog"
)

// hostName matches the names that systemd does not alter when it reads /etc/hostname (hostname(5), Description).
var hostName = regexp.MustCompile(`^[[:alnum:]]+((-+|\.)[[:alnum:]]+)*$`)

// CheckName accepts a name that is valid for both a node and a host.
func CheckName(name string) error {
	if !hostName.MatchString(name) {
		return fmt.Errorf("%.70q is not a server's name: use letters and digits, with hyphens or dots between them, as in node1", name)
	}
	if first, _, _ := strings.Cut(name, "."); strings.EqualFold(first, "localhost") {
		return fmt.Errorf("%.70q means every computer: choose a name such as node1", name)
	}
	return cluster.CheckName(catalog.NounNode.With(), name)
}

// Name returns the saved name.
func (s Server) Name() string { return s.Read("/etc/hostname") }

// SetName saves a name, which resolves as Debian Reference 5.1.1 describes.
func (s Server) SetName(name string) error {
	hosts := "127.0.0.1\tlocalhost\n::1\tlocalhost ip6-localhost ip6-loopback\n127.0.1.1\t" + name + "\n"
	if err := s.Write("/etc/hosts", hosts, 0o644); err != nil {
		return err
	}
	return s.Write("/etc/hostname", name+"\n", 0o644)
}
