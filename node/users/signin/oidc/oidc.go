// Package oidc signs users in with an OpenID Connect provider, by the authorization code flow with PKCE.
//
// Package signin calls it. It reads the user's name and groups from the ID token and from UserInfo, and keeps no token.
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
	"slices"
	"strings"
	"time"

	"github.com/coreos/go-oidc/v3/oidc"
	"golang.org/x/oauth2"

	pb "quorate/cluster/clusterpb"
	"quorate/internal/proxy"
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
	// sendsIssuer means that the provider names itself in each authorization response.
	sendsIssuer bool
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

// SameIssuer reports whether two issuers have their configuration at the same URL, which omits a final slash (OpenID Connect
// Discovery 1.0, section 4.1).
func SameIssuer(a, b string) bool { return strings.TrimSuffix(a, "/") == strings.TrimSuffix(b, "/") }

// CompleteIssuer is like Discover for an issuer that was typed. It adds or removes a final slash, as the provider has it.
func CompleteIssuer(ctx context.Context, d *pb.UserDirectory) error {
	_, err := Discover(ctx, d)
	if mismatch, is := errors.AsType[*oidc.IssuerMismatchError](err); is && SameIssuer(mismatch.Discovered, d.Oidc.Issuer) {
		d.Oidc.Issuer = mismatch.Discovered
		_, err = Discover(ctx, d)
	}
	return err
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
		Transport: httpsOnly{&http.Transport{Proxy: proxy.For, TLSClientConfig: config, DisableKeepAlives: true}},
	}
	provider, err := oidc.NewProvider(oidc.ClientContext(ctx, client), d.Oidc.Issuer)
	if _, untrusted := errors.AsType[*tls.CertificateVerificationError](err); untrusted {
		return nil, fmt.Errorf("%w: give the provider's CA certificate with --ca-file", err)
	}
	if mismatch, is := errors.AsType[*oidc.IssuerMismatchError](err); is {
		mismatch.Discovered = fmt.Sprintf("%.300s", mismatch.Discovered)
		return nil, fmt.Errorf("%w: give the provider's own with --issuer", mismatch)
	}
	if err != nil { // the error can contain a whole web page
		return nil, fmt.Errorf("cannot read the configuration of %s: %.300s", d.Oidc.Issuer, strings.Join(strings.Fields(err.Error()), " "))
	}
	if !strings.HasPrefix(provider.Endpoint().AuthURL, "https://") {
		return nil, fmt.Errorf("the authorization endpoint of %s does not use https", d.Oidc.Issuer)
	}
	var metadata map[string]any
	if err := provider.Claims(&metadata); err != nil {
		return nil, err
	}
	sendsIssuer, _ := metadata["authorization_response_iss_parameter_supported"].(bool)
	return &Provider{provider, client, d, sendsIssuer}, nil
}

// Flow holds the secrets of one sign-in. The browser keeps them until it returns from the provider.
type Flow struct {
	Directory, RedirectURL, State, Nonce, Verifier string
	// Issuer is empty if a node of an older version began the sign-in.
	Issuer      string
	SendsIssuer bool
}

// IsResponseOfIssuer reports whether the parameters of an authorization response name the provider that was asked, or may omit
// it (RFC 9207, section 2.4). Otherwise the code of one provider could be sent to another.
func (f Flow) IsResponseOfIssuer(response url.Values) bool {
	if !response.Has("iss") {
		return !f.SendsIssuer
	}
	return f.Issuer == "" || slices.Equal(response["iss"], []string{f.Issuer})
}

func (p *Provider) config(f Flow) *oauth2.Config {
	return &oauth2.Config{
		ClientID: p.directory.Oidc.ClientId, ClientSecret: p.directory.Secret, Endpoint: p.provider.Endpoint(), RedirectURL: f.RedirectURL,
		Scopes: append([]string{oidc.ScopeOpenID, "profile"}, p.directory.Oidc.Scopes...),
	}
}

// Begin starts a sign-in. It returns the provider's URL, to which the browser goes.
func (p *Provider) Begin(redirectURL string) (Flow, string) {
	f := Flow{
		Directory: p.directory.Name, RedirectURL: redirectURL, State: rand.Text(), Nonce: rand.Text(), Verifier: oauth2.GenerateVerifier(),
		Issuer: p.directory.Oidc.Issuer, SendsIssuer: p.sendsIssuer,
	}
	return f, p.config(f).AuthCodeURL(f.State, oidc.Nonce(f.Nonce), oauth2.S256ChallengeOption(f.Verifier))
}

// Finish exchanges the code with which the browser has returned, and verifies the ID token. If it refuses the claims, it
// returns an Identity that has only Claims with the error.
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
	var all claimSets
	if err := id.Claims(&all.IDToken); err != nil {
		return nil, err
	}
	if party, is := all.IDToken["azp"].(string); is && party != p.directory.Oidc.ClientId {
		return nil, errors.New("the ID token was issued to another client")
	}
	if p.provider.UserInfoEndpoint() != "" && needsUserInfo(p.directory.Oidc, all.IDToken) {
		if all.UserInfo, err = p.userInfo(ctx, token, id.Subject); err != nil {
			return &Identity{Claims: all.String()}, err
		}
	}
	return identityOf(p.directory.Oidc, id.Subject, all)
}

// userInfo returns the claims of the UserInfo endpoint. In the code flow a provider may send those of scopes only there (OpenID
// Connect Core 1.0, section 5.4).
func (p *Provider) userInfo(ctx context.Context, token *oauth2.Token, subject string) (all claims, err error) {
	info, err := p.provider.UserInfo(ctx, oauth2.StaticTokenSource(token))
	if err != nil { // the error can contain a whole web page, and the token
		text := strings.ReplaceAll(err.Error(), token.AccessToken, "***")
		return nil, fmt.Errorf("the ID token lacks claims, and UserInfo cannot be read: %.200s", strings.Join(strings.Fields(text), " "))
	}
	if info.Subject != subject { // section 5.3.2
		return nil, errors.New("UserInfo is about another user than the ID token")
	}
	err = info.Claims(&all)
	return all, err
}
