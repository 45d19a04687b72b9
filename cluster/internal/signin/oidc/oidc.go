// Package oidc signs users in with an OpenID Connect provider, by the authorization code flow with PKCE.
//
// Package signin calls it. It reads the user's name and groups from the ID token, and keeps no token.
package oidc

import (
	"context"
	"crypto/rand"
	"crypto/subtle"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/coreos/go-oidc/v3/oidc"
	"golang.org/x/oauth2"

	pb "quorate/cluster/clusterpb"
)

const (
	requestTimeout = 10 * time.Second
	// maxResponse limits a response of the provider, in bytes.
	maxResponse = 1 << 20
)

// Provider is a provider whose configuration was read.
type Provider struct {
	provider  *oidc.Provider
	client    *http.Client
	directory *pb.UserDirectory
}

// httpsOnly is a transport that refuses unencrypted URLs, which a provider's configuration or a redirect may
// name, and limits the size of responses.
type httpsOnly struct{ next http.RoundTripper }

// RoundTrip implements http.RoundTripper.
func (t httpsOnly) RoundTrip(r *http.Request) (*http.Response, error) {
	if r.URL.Scheme != "https" {
		return nil, errors.New("the URL does not use https")
	}
	res, err := t.next.RoundTrip(r)
	if err == nil {
		res.Body = http.MaxBytesReader(nil, res.Body, maxResponse)
	}
	return res, err
}

// IssuerURL returns the issuer that an administrator has typed, who may have pasted the URL of its
// configuration.
func IssuerURL(text string) (string, error) {
	issuer := strings.TrimSuffix(strings.TrimSpace(text), "/.well-known/openid-configuration")
	if u, err := url.Parse(issuer); err != nil || u.Scheme != "https" || u.Host == "" || u.User != nil || u.RawQuery != "" {
		return "", errors.New("the issuer must be a URL that begins with https://, without a password or a query")
	}
	return issuer, nil
}

// Discover reads the configuration of a directory's provider.
func Discover(ctx context.Context, d *pb.UserDirectory) (*Provider, error) {
	config := &tls.Config{MinVersion: tls.VersionTLS12}
	if d.Ca != "" {
		config.RootCAs = x509.NewCertPool()
		config.RootCAs.AppendCertsFromPEM([]byte(d.Ca))
	}
	client := &http.Client{
		Timeout:   requestTimeout,
		Transport: httpsOnly{&http.Transport{Proxy: http.ProxyFromEnvironment, TLSClientConfig: config, DisableKeepAlives: true}},
	}
	provider, err := oidc.NewProvider(oidc.ClientContext(ctx, client), d.Oidc.Issuer)
	if _, untrusted := errors.AsType[*tls.CertificateVerificationError](err); untrusted {
		return nil, fmt.Errorf("%w: give the provider's CA certificate with --ca-file", err)
	}
	if err != nil { // the error can contain a whole web page
		return nil, fmt.Errorf("cannot read the configuration of %s: %.300s", d.Oidc.Issuer, strings.Join(strings.Fields(err.Error()), " "))
	}
	if !strings.HasPrefix(provider.Endpoint().AuthURL, "https://") {
		return nil, fmt.Errorf("the authorization endpoint of %s does not use https", d.Oidc.Issuer)
	}
	return &Provider{provider, client, d}, nil
}

// Flow holds the secrets of one sign-in. The browser keeps them until it returns from the provider.
type Flow struct{ Directory, RedirectURL, State, Nonce, Verifier string }

func (p *Provider) config(f Flow) *oauth2.Config {
	return &oauth2.Config{
		ClientID: p.directory.Oidc.ClientId, ClientSecret: p.directory.Secret, Endpoint: p.provider.Endpoint(), RedirectURL: f.RedirectURL,
		Scopes: append([]string{oidc.ScopeOpenID, "profile"}, p.directory.Oidc.Scopes...),
	}
}

// Begin starts a sign-in. It returns the provider's URL, to which the browser goes.
func (p *Provider) Begin(redirectURL string) (Flow, string) {
	f := Flow{p.directory.Name, redirectURL, rand.Text(), rand.Text(), oauth2.GenerateVerifier()}
	return f, p.config(f).AuthCodeURL(f.State, oidc.Nonce(f.Nonce), oauth2.S256ChallengeOption(f.Verifier))
}

// Identity is what the provider says about a user.
type Identity struct {
	Subject, Name string
	Groups        []string
}

// Finish exchanges the code with which the browser has returned, and verifies the ID token.
func (p *Provider) Finish(ctx context.Context, f Flow, state, code string) (*Identity, error) {
	if f.State == "" || subtle.ConstantTimeCompare([]byte(state), []byte(f.State)) != 1 {
		return nil, errors.New("the response belongs to another sign-in")
	}
	ctx = oidc.ClientContext(ctx, p.client)
	token, err := p.config(f).Exchange(ctx, code, oauth2.VerifierOption(f.Verifier))
	if refusal, is := errors.AsType[*oauth2.RetrieveError](err); is {
		// Only the error's code is reported, because a description may repeat the client secret.
		return nil, fmt.Errorf("the provider refuses the code or the client secret: %s, %.40q", refusal.Response.Status, refusal.ErrorCode)
	}
	if err != nil {
		return nil, err
	}
	raw, _ := token.Extra("id_token").(string)
	id, err := p.provider.Verifier(&oidc.Config{ClientID: p.directory.Oidc.ClientId}).Verify(ctx, raw)
	if err != nil {
		return nil, fmt.Errorf("the ID token is not valid: %w", err)
	}
	if id.Nonce != f.Nonce || id.Subject == "" {
		return nil, errors.New("the ID token belongs to another sign-in, or has no subject")
	}
	var claims map[string]any
	if err := id.Claims(&claims); err != nil {
		return nil, err
	}
	return identityOf(p.directory.Oidc, id.Subject, claims)
}

func identityOf(s *pb.OidcSettings, subject string, claims map[string]any) (*Identity, error) {
	if party, is := claims["azp"].(string); is && party != s.ClientId {
		return nil, errors.New("the ID token was issued to another client")
	}
	names := claimValues(claims, s.NameClaim)
	if len(names) != 1 {
		return nil, fmt.Errorf("the ID token has no claim %q: have the provider send it, or choose another with --name-claim", s.NameClaim)
	}
	groups := claimValues(claims, s.GroupsClaim)
	if omitted, _ := claims["_claim_names"].(map[string]any); len(groups) == 0 && omitted[s.GroupsClaim] != nil {
		// Entra ID replaces the groups of a user who has more than 200 by this reference to its Graph API.
		return nil, errors.New("the user has too many groups for an ID token: have the provider send only the groups that are " +
			"assigned to the application, or use its roles")
	}
	return &Identity{subject, names[0], groups}, nil
}

// claimValues returns the texts of a claim. A name with dots may lead into an object, as in realm_access.roles.
func claimValues(claims map[string]any, name string) (values []string) {
	switch v := claims[name].(type) {
	case string:
		return []string{v}
	case []any:
		for _, element := range v {
			if text, is := element.(string); is {
				values = append(values, text)
			}
		}
		return values
	}
	outer, rest, _ := strings.Cut(name, ".")
	if inner, is := claims[outer].(map[string]any); is {
		return claimValues(inner, rest)
	}
	return nil
}
