package settings

import (
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"regexp"
	"strconv"
	"strings"
	"unicode"

	"golang.org/x/net/http/httpproxy"
)

// maxCredentials limits the user name and password together, in bytes. Percent-encoding can triple their length.
const maxCredentials = 200

var scheme = regexp.MustCompile(`^[A-Za-z0-9]+://`)

// ProxyFor is for http.Transport.Proxy. Without a Proxy it is http.ProxyFromEnvironment.
// Requests to loopback addresses never use the proxy.
func (s Settings) ProxyFor(r *http.Request) (*url.URL, error) {
	proxy, err := canonicalProxy(s.Proxy)
	if err != nil {
		return nil, &FieldError{Field: "proxy", Err: err}
	}
	if proxy == "" {
		return http.ProxyFromEnvironment(r)
	}
	config := httpproxy.Config{HTTPProxy: proxy, HTTPSProxy: proxy, NoProxy: strings.Join(s.NoProxy, ",")}
	return config.ProxyFunc()(r.URL)
}

// canonicalProxy quotes nothing in its errors, because any part of a malformed URL may be the password.
// It does not use url.Parse, which rejects DOMAIN\user and passwords with # or /.
func canonicalProxy(value string) (string, error) {
	value = strings.TrimSpace(value)
	if value == "" {
		return "", nil
	}
	prefix := scheme.FindString(value)
	if prefix != "" && !strings.EqualFold(prefix, "http://") {
		return "", errors.New("the URL does not begin with http://: enter an HTTP proxy, which also carries HTTPS")
	}
	value = value[len(prefix):]
	at := strings.LastIndex(value, "@")
	credentials, err := canonicalCredentials(value[:max(at, 0)])
	if err != nil {
		return "", err
	}
	host, port, err := net.SplitHostPort(strings.TrimSuffix(value[at+1:], "/"))
	if err != nil {
		return "", errors.New("the URL does not end in a host and a port: use the form http://proxy.example.com:8080")
	}
	host, ok := canonicalHost(host)
	if !ok {
		return "", errors.New("the host is not a valid name or IP address: use the form http://proxy.example.com:8080")
	}
	number, err := strconv.ParseUint(port, 10, 16)
	if err != nil || number == 0 {
		return "", errors.New("the port is not valid: end the URL with a number from 1 to 65535")
	}
	return "http://" + credentials + net.JoinHostPort(host, strconv.FormatUint(number, 10)), nil
}

// canonicalCredentials returns "user:password@" with all reserved characters percent-encoded.
// url.Userinfo would leave ; and $, which end a value for apt and begin a variable for dnf.
func canonicalCredentials(typed string) (string, error) {
	if typed == "" {
		return "", nil
	}
	parts := strings.SplitN(typed, ":", 2)
	if parts[0] == "" {
		return "", errors.New("the user name is missing: use the form http://user:password@host:port")
	}
	length := 0
	for i, part := range parts {
		plain, err := url.PathUnescape(part)
		if err != nil {
			return "", errors.New("the user name or password contains a % sign: write it as %25")
		}
		if strings.ContainsFunc(plain, unicode.IsControl) {
			return "", errors.New("the user name or password contains a control character, such as a line break: remove it")
		}
		length += len(plain)
		parts[i] = strings.ReplaceAll(url.QueryEscape(plain), "+", "%20")
	}
	if length > maxCredentials {
		return "", fmt.Errorf("the user name and password exceed %d bytes together: use shorter ones", maxCredentials)
	}
	return strings.Join(parts, ":") + "@", nil
}
