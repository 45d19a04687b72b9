package clusterd

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"quorate/cluster"
	"quorate/cluster/trust"
	chromium "quorate/test/browser"
	"quorate/test/kit/skip"
)

// ownerInChromium opens the console as localhost, so that a provider at 127.0.0.1 is another site.
func ownerInChromium(t *testing.T) (*accountNode, *chromium.Owner) {
	a := withAccounts(t, soleMember(t))
	a.url = strings.Replace(a.url, "127.0.0.1", "localhost", 1)
	a.addUser("olga", "owner")
	b := chromium.Start(t, chromium.Options{Hosts: []string{"127.0.0.1", "localhost"}})
	return a, b.SignInOwner(a.url, "olga", testPassword)
}

func TestChoreActiveDirectory(t *testing.T) {
	skip.UnlessChores(t)
	dc := startSamba(t)
	dc.addDomainUser("reader", "reader", bindPassword)
	dc.addDomainUser("Smith, Anna", "anna", directoryPassword)
	dc.addDomainGroup("Helpdesk", "Smith, Anna")
	dc.addDomainGroup("VM Operators", "Helpdesk")
	_, o := ownerInChromium(t)
	add := func(password, result string) {
		o.Begin("/users", "Add Active Directory", "Name", "hq", "Domain controllers", dc.host, "Account that", `CORP\reader`)
		o.Attach("\ufeff" + dc.ca)
		o.Confirm(result, "Password of that account", password)
	}
	add("mistyped", "refuses the bind user")
	add(bindPassword, "The cluster is connected to hq")

	o.Begin("/users", "Try a user", "User name", "anna")
	o.Confirm("is in no group that has a role")
	o.Sees("Helpdesk S-1-5-21-")
	o.Sees("VM Operators S-1-5-21-")
	o.Begin("/users", "Give a role to a group", "Group", "VM Operators", "Role", "operator")
	o.Confirm("VM Operators was changed")
	o.Begin("/users", "Try a user", "User name", "anna")
	o.Confirm(`hq\anna can sign in`)
	o.Sees("operator")

	o.Press("Sign out")
	o.FillAll("User name", `CORP\anna`, "Password", directoryPassword)
	o.Press("Sign in")
	o.Visit("/account")
	o.Sees(`signed in as hq\anna`)
}

// signInAtGlewlwyd sends the requests of the provider's sign-in page, whose files are not served.
func signInAtGlewlwyd(o *chromium.Owner, user string) {
	o.Until("reach the provider", `location.pathname.endsWith("login.html")`)
	o.Run(fmt.Sprintf(`{
  const send = (method, path, body) => fetch(path, {method, headers: {"Content-Type": "application/json"}, body: JSON.stringify(body)})
  send("POST", "/api/auth/", {username: %q, password: %q})
    .then(() => send("PUT", "/api/auth/grant/first", {scope: "openid profile"}))
    .then(() => location.assign(new URLSearchParams(location.search).get("callback_url") + "&g_continue"))
}; ""`, user, testPassword))
}

func TestChoreOpenIDConnect(t *testing.T) {
	skip.UnlessChores(t)
	g := startGlewlwyd(t)
	a, o := ownerInChromium(t)
	axe, err := os.ReadFile("../web/tools/node_modules/axe-core/axe.min.js")
	must(t, err)
	g.setUp("public", a.url+"/signin/callback", "first")
	o.Begin("/users", "Add OpenID Connect", "Name", "idp", "URL of the issuer", g.URL+"/api/oidc/", "Client ID", "first",
		"Claim with the user name", "name")
	o.Attach(string(trust.EncodeCertificates(g.Certificate().Raw)))
	o.Confirm("The cluster is connected to idp", "Client secret", clientSecret)
	try := func(want string) {
		o.Visit("/users")
		o.Press("Trial sign-in")
		signInAtGlewlwyd(o, "ben")
		o.Sees(`idp\ben`)
		if groups, roles := o.TextOf("groups"), o.TextOf("roles"); groups != "guests" || roles != want {
			t.Errorf("the trial shows the groups %q and the roles %q, want guests and %s", groups, roles, want)
		}
		o.Accessible(axe)
		o.Shots("account-trial")
		o.Press("Close")
	}
	try("no role")
	o.Begin("/users", "Give a role to a group", "Group", "guests", "Role", "operator")
	o.Confirm("guests was changed")
	try("operator")
	o.Visit("/account")
	o.Sees("signed in as olga")
	if account := cluster.AccountNamed(a.current().db.Clone(), `idp\ben`); account != nil {
		t.Errorf("a trial has made the account %s", account.Name)
	}

	o.Press("Sign out")
	o.Press("Continue with idp")
	signInAtGlewlwyd(o, "ben")
	o.Sees(`idp\ben`)
	o.Visit("/signin/trial?name=idp")
	if path := o.Run("location.pathname"); path != "/signin/trial" {
		t.Errorf("an operator's trial has led to %s, want a refusal", path)
	}
}
