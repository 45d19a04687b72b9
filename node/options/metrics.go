package options

import (
	"errors"
	"fmt"
	"net"
	"path/filepath"
	"strconv"
)

// Metrics configures the endpoint for Prometheus and load balancers, and its access control.
type Metrics struct {
	// Listen is host:port. Empty disables the endpoint.
	Listen string `yaml:"listen"`
	// Certificate and Key are files in PEM format; empty: without TLS.
	Certificate string `yaml:"certificate"`
	Key         string `yaml:"key"`
	// ClientCA is a file with the CA of clients that may read metrics. TokenFile is a file with a bearer
	// token for them. Without either, everyone may read metrics.
	ClientCA  string `yaml:"client-ca"`
	TokenFile string `yaml:"token-file"`
}

// Validate returns all errors in the settings.
func (m Metrics) Validate() error {
	if m == (Metrics{}) {
		return nil
	}
	var errs []error
	errs = append(errs, checkListen("metrics", m.Listen, "127.0.0.1:7403"))
	for name, path := range map[string]string{"certificate": m.Certificate, "key": m.Key, "client-ca": m.ClientCA, "token-file": m.TokenFile} {
		if path != "" && !filepath.IsAbs(path) {
			errs = append(errs, fmt.Errorf("metrics: %s: %q is not an absolute path", name, path))
		}
	}
	if (m.Certificate == "") != (m.Key == "") {
		errs = append(errs, errors.New("metrics: certificate and key belong together: set both or neither"))
	}
	if m.ClientCA != "" && m.Certificate == "" {
		errs = append(errs, errors.New("metrics: client-ca needs TLS: set certificate and key too"))
	}
	return errors.Join(errs...)
}

// checkListen returns an error unless listen is host:port. example is shown in the error.
func checkListen(of, listen, example string) error {
	_, port, err := net.SplitHostPort(listen)
	if err != nil {
		return fmt.Errorf("%s: listen: %q is not host:port, such as %s: %w", of, listen, example, err)
	}
	if n, err := strconv.Atoi(port); err != nil || n < 1 || n > 65535 {
		return fmt.Errorf("%s: listen: %q is not a port", of, port)
	}
	return nil
}
