package main

import (
	"errors"
	"fmt"

	"quorate/internal/bounded"
	"quorate/internal/webcert"
	"quorate/node/options"
)

// checkCertificates reads the certificates that the configuration names, as the servers do. Only --check fails for them: a running
// clusterd reports them as a problem, and serves the rest.
func checkCertificates(opt options.Node) error {
	var faults []error
	for _, server := range []struct{ name, certificate, key string }{
		{"console", opt.Console.Certificate, opt.Console.Key}, {"metrics", opt.Metrics.Certificate, opt.Metrics.Key},
	} {
		if server.certificate == "" || server.key == "" {
			continue
		}
		if _, err := webcert.LoadFiles(server.certificate, server.key); err != nil {
			faults = append(faults, fmt.Errorf("%s: certificate: %w", server.name, err))
		}
	}
	if path := opt.Metrics.ClientCA; path != "" {
		text, err := bounded.ReadFile(path, bounded.Settings)
		if err == nil {
			_, err = webcert.Certificates(text)
		}
		if err != nil {
			faults = append(faults, fmt.Errorf("metrics: client-ca: %s: %w", path, err))
		}
	}
	return errors.Join(faults...)
}
