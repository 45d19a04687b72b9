package oidc

import (
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	pb "quorate/cluster/clusterpb"
)

// Identity is what the provider says about a user.
type Identity struct {
	Subject, Name string
	Groups        []string
	// MultiFactor means that the provider has checked more than one factor.
	MultiFactor bool
	// Claims describes the claims that arrived, for the log.
	Claims string
}

type claims map[string]any

// values returns the texts of a claim. A name with dots may lead into an object, as in realm_access.roles.
func (c claims) values(name string) (values []string) {
	switch v := c[name].(type) {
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
	if inner, is := c[outer].(map[string]any); is {
		return claims(inner).values(rest)
	}
	return nil
}

// claimSets are the claims of one sign-in, by their source.
type claimSets struct {
	IDToken  claims `json:"id_token"`
	UserInfo claims `json:"userinfo,omitempty"`
}

// values prefers the ID token.
func (s claimSets) values(name string) []string {
	if values := s.IDToken.values(name); len(values) > 0 {
		return values
	}
	return s.UserInfo.values(name)
}

// String leaves out the claims that belong to the protocol. _claim_sources may contain an access token.
func (s claimSets) String() string {
	ofUser := func(all claims) claims {
		all = maps.Clone(all)
		for _, name := range []string{"nonce", "at_hash", "c_hash", "s_hash", "jti", "sid", "session_state", "_claim_sources"} {
			delete(all, name)
		}
		return all
	}
	text, err := json.Marshal(claimSets{ofUser(s.IDToken), ofUser(s.UserInfo)})
	if err != nil {
		panic(err) // the claims were read from JSON
	}
	return fmt.Sprintf("%.8000s", text)
}

// verifiable are the claims that users may type in themselves, and for which NAME_verified says whether the provider has checked
// them (OpenID Connect Core 1.0, section 5.1).
var verifiable = []string{"email", "phone_number"}

// UsesVerifiableClaim reports whether a user's name or role comes from an e-mail address or a phone number.
func UsesVerifiableClaim(s *pb.OidcSettings) bool {
	return slices.Contains(verifiable, s.GetNameClaim()) || slices.Contains(verifiable, s.GetGroupsClaim())
}

// isUnverified reports whether the provider marks a claim as not verified. Some providers send the mark as a text.
func (s claimSets) isUnverified(name string) bool {
	return slices.ContainsFunc([]claims{s.IDToken, s.UserInfo}, func(c claims) bool {
		mark, given := c[name+"_verified"]
		return given && !strings.EqualFold(fmt.Sprint(mark), "true")
	})
}

// needsUserInfo reports whether an ID token lacks a claim on which the name or the roles depend.
func needsUserInfo(s *pb.OidcSettings, idToken claims) bool {
	groups := idToken.values(s.GroupsClaim)
	if len(groups) == 0 || len(idToken.values(s.NameClaim)) == 0 {
		return true
	}
	return slices.ContainsFunc(verifiable, func(name string) bool {
		_, marked := idToken[name+"_verified"]
		return !marked && (name == s.NameClaim || name == s.GroupsClaim)
	})
}

func identityOf(s *pb.OidcSettings, subject string, all claimSets) (*Identity, error) {
	id := &Identity{Claims: all.String()}
	names := all.values(s.NameClaim)
	if len(names) != 1 {
		return id, fmt.Errorf("the provider sends no claim %q: have it send that, or choose another with --name-claim", s.NameClaim)
	}
	groups := all.values(s.GroupsClaim)
	if omitted, _ := all.IDToken["_claim_names"].(map[string]any); len(groups) == 0 && omitted[s.GroupsClaim] != nil {
		// Entra ID replaces the groups of a user who has more than 200 by this reference to its Graph API.
		return id, errors.New("the user has too many groups for an ID token: have the provider send only the groups that are " +
			"assigned to the application, or use its roles")
	}
	for _, name := range verifiable {
		if !all.isUnverified(name) {
			continue
		}
		if name == s.NameClaim || name == s.GroupsClaim {
			return id, fmt.Errorf("the provider has not verified your claim %q: have it verified there", name)
		}
		// Another claim, such as preferred_username, may repeat the address.
		for _, unverified := range all.values(name) {
			groups = slices.DeleteFunc(groups, func(group string) bool { return strings.EqualFold(group, unverified) })
		}
	}
	id.Subject = subject
	id.Name = names[0]
	id.Groups = groups
	id.MultiFactor = slices.Contains(all.IDToken.values("amr"), "mfa") // RFC 8176, section 2
	return id, nil
}
