package sitelink

import (
	"crypto/ed25519"
	"encoding/base64"
	"fmt"
	"net"
	"net/netip"
	"regexp"
	"strconv"
	"strings"

	"quorate/internal/input/edited"
)

// linePrefix tells the enrolment line of a cluster from that of a node, and has its version.
const linePrefix = "quorate-site1"

// SecretSize is the size of the secret in a Line, in bytes.
const SecretSize = 32

// MaxAddresses is the most addresses that a peer can have.
const MaxAddresses = 64

// Line is the enrolment line of a cluster, with which one other cluster becomes its peer.
type Line struct {
	// ID names the pair of clusters. It is a host name, because TLS carries it as one.
	ID          string
	Key, Secret []byte
	Addresses   []string
}

// String is the line to copy.
func (l Line) String() string {
	text := base64.RawURLEncoding.EncodeToString
	return strings.Join(append([]string{linePrefix, l.ID, text(l.Key), text(l.Secret)}, l.Addresses...), ",")
}

var hostName = regexp.MustCompile(`^[A-Za-z0-9]([A-Za-z0-9.-]{0,251}[A-Za-z0-9.])?$`)

// ParseLine reads a line, also if mail or a terminal has broken it into several.
func ParseLine(text string) (Line, error) {
	parts := strings.Split(strings.Trim(strings.Join(strings.Fields(string(edited.Text([]byte(text)))), ""), "\"'"), ",")
	if len(parts) < 5 || parts[0] != linePrefix {
		return Line{}, fmt.Errorf("%.20q… is not the enrolment line of a cluster: copy the whole line that `clusterctl replica peer enroll` "+
			"printed on the other cluster", text)
	}
	l := Line{ID: parts[1]}
	l.Key, _ = base64.RawURLEncoding.DecodeString(parts[2])
	l.Secret, _ = base64.RawURLEncoding.DecodeString(parts[3])
	if !hostName.MatchString(l.ID) || len(l.Key) != ed25519.PublicKeySize || len(l.Secret) != SecretSize {
		return Line{}, fmt.Errorf("the enrolment line of the other cluster is damaged: copy the whole line again")
	}
	var err error
	l.Addresses, err = Addresses(parts[4:])
	return l, err
}

// defaultPort is clusterd's.
const defaultPort = "7400"

// Addresses reads host names and IP addresses, each with or without a port, as host:port.
func Addresses(texts []string) (out []string, err error) {
	if len(texts) > MaxAddresses {
		return nil, fmt.Errorf("there are %d addresses; at most %d are allowed", len(texts), MaxAddresses)
	}
	for _, text := range texts {
		text = strings.TrimSpace(text)
		host, port, err := net.SplitHostPort(text)
		if err != nil {
			host, port = strings.Trim(text, "[]"), defaultPort
		}
		ip, notIP := netip.ParseAddr(host)
		if n, err := strconv.ParseUint(port, 10, 16); err != nil || n == 0 || ip.Zone() != "" || notIP != nil && !hostName.MatchString(host) {
			return nil, fmt.Errorf("%.80q is not an address: write it as 192.0.2.10, node1.example.com or 192.0.2.10:7400", text)
		}
		out = append(out, net.JoinHostPort(host, port))
	}
	return out, nil
}
