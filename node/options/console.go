package options

import (
	"errors"
	"fmt"
	"path/filepath"
	"strings"
)

// DefaultConsoleListen is where the web console is served unless the options say otherwise.
const DefaultConsoleListen = ":7443"

// Console configures this node's web console.
type Console struct {
	// Listen is host:port, or "off" to disable the console.
	Listen string `yaml:"listen"`
	// Certificate and Key are files in PEM format; empty: the cluster makes a certificate that browsers do
	// not know.
	Certificate string `yaml:"certificate"`
	Key         string `yaml:"key"`
}

// Off reports whether there is no console on this node.
func (c Console) Off() bool { return strings.EqualFold(c.Listen, "off") }

// Validate returns all errors in the settings.
func (c Console) Validate() error {
	var errs []error
	if !c.Off() {
		errs = append(errs, checkListen("console", c.Listen, DefaultConsoleListen+", or off"))
	}
	for name, path := range map[string]string{"certificate": c.Certificate, "key": c.Key} {
		if path != "" && !filepath.IsAbs(path) {
			errs = append(errs, fmt.Errorf("console: %s: %q is not an absolute path", name, path))
		}
	}
	if (c.Certificate == "") != (c.Key == "") {
		errs = append(errs, errors.New("console: certificate and key belong together: set both or neither"))
	}
	return errors.Join(errs...)
}
