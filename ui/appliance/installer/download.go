package installer

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"time"

	"quorate/ui/appliance/answers"
	"quorate/ui/appliance/setup"
)

const (
	// downloadSeconds allows for a switch port that spanning tree blocks at first, and for DHCP's retries after that.
	downloadSeconds = 120
	requestTimeout  = 20 * time.Second
	maxRedirects    = 10
	dhcpFile        = "/run/systemd/network/50-installer.network"
)

// urlSecrets matches all but the scheme if an @ follows a ?, because either of them may be part of a secret.
var urlSecrets = regexp.MustCompile(`(://)(?:.*\?.*@.*|.*@)|\?.*`)

// publicURL removes a password and a query, because all terminals show the URL.
func publicURL(address string) string { return urlSecrets.ReplaceAllString(address, "$1") }

// candidateURLs fills in the placeholders, for each NIC.
func (in *installer) candidateURLs(pattern string) (all []string, err error) {
	serial := in.Read("/sys/class/dmi/id/product_serial")
	if serial == "" && strings.Contains(pattern, "{serial}") {
		return nil, errors.New("the server's firmware reports no serial number: use {mac} in the URL")
	}
	for _, nic := range in.NICs() {
		all = append(all, answers.ExpandURL(pattern, nic.MAC, serial))
	}
	if all == nil {
		return nil, errors.New("no NIC was found: enable one in the firmware's setup")
	}
	return slices.Compact(all), nil
}

func (in *installer) download(ctx context.Context, pattern string, a *attempt) ([]byte, error) {
	candidates, err := in.candidateURLs(pattern)
	if err != nil {
		return nil, err
	}
	a.report("Getting an address by DHCP, and downloading the answer file (up to two minutes)", 0)
	if err := in.Write(dhcpFile, "[Match]\nType=ether\n\n[Network]\n"+setup.DHCPSettings, 0o644); err != nil {
		return nil, err
	}
	if err := in.Run(ctx, "systemctl", "restart", "systemd-networkd.service"); err != nil {
		return nil, err
	}
	deadline := time.Now().Add(downloadSeconds * in.second)
	for {
		dnsErr := in.AdoptLeasedDNS()
		data, mayRecover, err := fetchFirst(ctx, candidates)
		if err == nil {
			return data, nil
		}
		if !mayRecover || time.Now().After(deadline) || !in.pause(ctx, 2) {
			return nil, errors.Join(err, dnsErr)
		}
	}
}

func fetchFirst(ctx context.Context, candidates []string) (data []byte, mayRecover bool, err error) {
	var faults []error
	for _, address := range candidates {
		data, status, err := fetch(ctx, address)
		_, isUntrusted := errors.AsType[*tls.CertificateVerificationError](err)
		switch {
		case isUntrusted:
			return nil, false, fmt.Errorf("%w: check this server's clock, and use a certificate of a public CA, or a USB stick", err)
		case err != nil:
			return nil, true, fmt.Errorf("the download failed (%w): check the URL, and that an untagged network has DHCP", err)
		case status == http.StatusOK:
			return data, false, nil
		}
		mayRecover = mayRecover || status >= http.StatusInternalServerError
		faults = append(faults, fmt.Errorf("%s: the web server responds with %d %s", publicURL(address), status, http.StatusText(status)))
	}
	return nil, mayRecover, errors.Join(faults...)
}

func fetch(ctx context.Context, address string) (data []byte, status int, err error) {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, address, nil)
	if err != nil {
		return nil, 0, errors.New("the URL is not valid with this server's values")
	}
	client := http.Client{Timeout: requestTimeout, CheckRedirect: func(next *http.Request, via []*http.Request) error {
		if len(via) > maxRedirects || request.URL.Scheme == "https" && next.URL.Scheme != "https" {
			return http.ErrUseLastResponse
		}
		return nil
	}}
	response, err := client.Do(request)
	if withURL, is := errors.AsType[*url.Error](err); is {
		err = withURL.Err
	}
	if err != nil {
		return nil, 0, err
	}
	defer response.Body.Close()
	data, err = io.ReadAll(io.LimitReader(response.Body, answers.MaxSize+1))
	return data, response.StatusCode, err
}
