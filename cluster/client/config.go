package client

import (
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"

	"go.yaml.in/yaml/v4"

	"quorate/cluster/trust/chain"
	"quorate/internal/bounded"
	"quorate/internal/input/edited"
)

// Config is an access file: the cluster's addresses, its CA certificate, and the administrator's credentials.
// It contains a private key.
type Config struct {
	Cluster string `yaml:"cluster"` // name of the cluster
	// Address is the cluster's own address as host:port, or empty if it has none.
	Address string `yaml:"address,omitempty"`
	// Nodes are tried in turn if the cluster has no address.
	Nodes       []string `yaml:"nodes"`
	CA          string   `yaml:"ca"`
	Certificate string   `yaml:"certificate"`
	Key         string   `yaml:"key"`

	path string // file from which the configuration was read
}

// ErrNoConfig means that there is no access file for a cluster.
var ErrNoConfig = errors.New("no configuration for this cluster")

// ConfigDir returns the directory that holds the access files, one NAME.yaml per cluster.
func ConfigDir() (string, error) {
	dir, err := os.UserConfigDir()
	if err != nil {
		return "", err
	}
	return filepath.Join(dir, "quorate"), nil
}

// FindConfig searches dir for the configuration of the cluster with the given name or address. An exact match
// wins; otherwise case is ignored. A damaged file affects only its own cluster.
func FindConfig(dir, cluster string) (Config, error) {
	var names, damaged []string
	var own error
	var alike *Config
	for _, f := range configFiles(dir) {
		c, err := readConfig(f)
		base := strings.TrimSuffix(filepath.Base(f), filepath.Ext(f))
		is := c.matchesFold(cluster) || c.Cluster == "" && strings.EqualFold(base, cluster)
		switch {
		case err == nil && c.matchesExactly(cluster):
			return c, nil
		case err == nil && is:
			alike = cmp.Or(alike, &c)
		case err == nil:
			names = append(names, c.Cluster)
		case is:
			own = err
		default:
			damaged = append(damaged, f)
		}
	}
	if own != nil {
		return Config{}, own
	}
	if alike != nil {
		return *alike, nil
	}
	err := fmt.Errorf("%w: %q is not among %q in %s; %s there", ErrNoConfig, cluster, names, dir, makeAnother)
	if len(damaged) > 0 {
		err = fmt.Errorf("%w. It may be in a file that cannot be read: %s", err, strings.Join(damaged, ", "))
	}
	return Config{}, err
}

// ConfiguredClusters returns the sorted names of the clusters that have an access file in dir, even a damaged one.
func ConfiguredClusters(dir string) (names []string) {
	for _, f := range configFiles(dir) {
		c, _ := readConfig(f) // FindConfig reports the error
		names = append(names, cmp.Or(c.Cluster, strings.TrimSuffix(filepath.Base(f), filepath.Ext(f))))
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// makeAnother tells the administrator how to get an access file.
const makeAnother = "run `clusterctl config export` as root on one of the cluster's nodes, and save the output"

func configFiles(dir string) (out []string) {
	entries, _ := os.ReadDir(dir) // a missing directory means no files
	for _, e := range entries {
		if ext := strings.ToLower(filepath.Ext(e.Name())); ext == ".yaml" || ext == ".yml" {
			out = append(out, filepath.Join(dir, e.Name()))
		}
	}
	return out
}

// matchesFold reports whether the cluster has this name or address, ignoring case.
func (c Config) matchesFold(cluster string) bool {
	return c.is(cluster, strings.EqualFold)
}

// matchesExactly reports whether the cluster has exactly this name or address. The names of two clusters may
// differ only in case.
func (c Config) matchesExactly(cluster string) bool {
	return c.is(cluster, func(a, b string) bool { return a == b })
}

func (c Config) is(cluster string, same func(a, b string) bool) bool {
	host, _, err := net.SplitHostPort(c.Address)
	return cluster != "" && (same(c.Cluster, cluster) || same(c.Address, cluster) || err == nil && same(host, strings.Trim(cluster, "[]")))
}

// readConfig reads an access file. On error it still returns the fields that it could parse, so that the
// caller can identify the cluster.
func readConfig(path string) (c Config, err error) {
	info, err := os.Stat(path)
	if err != nil {
		return c, err
	}
	text, err := bounded.ReadFile(path, bounded.Settings)
	if err != nil {
		return c, err
	}
	if err = edited.Lenient(text, &c); err == nil {
		_, _, err = c.keys()
	}
	if err != nil {
		return c, fmt.Errorf("%s is damaged: %w; %s in this file", path, err, makeAnother)
	}
	// Windows reports mode 0666 for every writable file (package os, Chmod). There, the ACL of the user's profile protects the file.
	if info.Mode().Perm()&0o077 != 0 && runtime.GOOS != "windows" {
		return c, fmt.Errorf("%s holds a private key, and others may read it: run `chmod 600 %s`", path, path)
	}
	c.path = path
	return c, nil
}

// Encode returns the configuration in the format of an access file.
func (c Config) Encode() ([]byte, error) { return yaml.Marshal(c) }

// Remote returns a client for the cluster's address or, if it has none, for the first of its nodes that is
// reachable.
func Remote(c Config) (*Client, error) {
	cert, pool, err := c.keys()
	if err != nil {
		return nil, fmt.Errorf("the configuration of cluster %s: %w", c.Cluster, err)
	}
	addrs := c.Nodes
	if c.Address != "" {
		addrs = []string{c.Address}
	}
	return tlsTo(addrs, &tls.Config{
		MinVersion: tls.VersionTLS13, Certificates: []tls.Certificate{cert}, RootCAs: pool,
		// Nodes are verified against the cluster's CA regardless of their address. The default check of
		// crypto/tls would require a host name.
		InsecureSkipVerify: true,
		VerifyConnection:   func(cs tls.ConnectionState) error { return verifyNode(cs, pool) },
	}), nil
}

// keys returns the administrator's certificate and the cluster's CA certificates.
func (c Config) keys() (tls.Certificate, *x509.CertPool, error) {
	cert, err := tls.X509KeyPair([]byte(c.Certificate), []byte(c.Key))
	authorities := certificatesIn([]byte(c.CA))
	switch {
	case err != nil:
		err = fmt.Errorf("its certificate or key is invalid: %w", err)
	case len(authorities) == 0:
		err = errors.New("it has no CA certificate")
	case c.Address == "" && len(c.Nodes) == 0:
		err = errors.New("it names neither an address nor a node")
	}
	return cert, chain.Pool(authorities...), err
}

// certificatesIn returns the valid certificates of a PEM text.
func certificatesIn(text []byte) (all []*x509.Certificate) {
	for block, rest := pem.Decode(text); block != nil; block, rest = pem.Decode(rest) {
		if cert, err := x509.ParseCertificate(block.Bytes); err == nil {
			all = append(all, cert)
		}
	}
	return all
}

// verifyNode checks that the server is a node of the cluster. The cluster's CA signs server certificates only
// for nodes.
func verifyNode(cs tls.ConnectionState, pool *x509.CertPool) error {
	if len(cs.PeerCertificates) == 0 {
		return errors.New("the server presented no certificate")
	}
	if err := chain.Verify(cs.PeerCertificates[0], pool, x509.ExtKeyUsageServerAuth); err != nil {
		return fmt.Errorf("the server is not a node of this cluster: %w", err)
	}
	return nil
}
