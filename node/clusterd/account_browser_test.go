package clusterd

import (
	"os"
	"strings"
	"testing"
	"time"

	chromium "quorate/test/browser"
	"quorate/test/kit/skip"
)

// TestSigningInWithABrowser needs a browser for the rules of cookies: the provider is another site. With SHOTS it takes
// screenshots.
func TestSigningInWithABrowser(t *testing.T) {
	skip.IfShort(t)
	a := withAccounts(t, soleMember(t))
	a.addUser("anna", "admin")
	a.addUser("web-team", "operator:shop", "admin:web")
	a.addProvider()
	b := chromium.Start(t, chromium.Options{Hosts: []string{"127.0.0.1", "localhost"}})
	axe, _ := os.ReadFile("../web/tools/node_modules/axe-core/axe.min.js") // `make check` installs it
	look := func(name string) {
		b.Shots("account-" + name)
		if axe != nil {
			b.Accessible(axe)
		}
	}
	console := strings.Replace(a.url, "127.0.0.1", "localhost", 1)
	signIn := func(password string) {
		b.Fill("User name", "anna")
		b.Fill("Password", password)
		b.Press("Sign in")
	}
	b.Open(console)
	b.Press("Continue with entra")
	b.Press("Accept")
	b.Sees(`entra\anna`)
	b.Press("Sign out")
	signIn("a wrong password")
	look("signin")
	signIn(testPassword)
	b.Press("anna")
	b.Press("Change your password")
	look("password")
	b.Press("Cancel")
	b.Press("Set up a second factor")
	look("second-factor")
	key := strings.ReplaceAll(b.Run(`document.querySelector("[data-name=key]").textContent`), " ", "")
	b.Fill("Code from the app", codeAt(t, key, time.Now()))
	b.Fill("Current password", testPassword)
	b.Press("Apply")
	look("recovery")
	recovery := b.Run(`document.querySelector("[data-name=recovery-codes] code").textContent`)
	b.Press("I have saved them")
	look("own")
	b.Press("Sign out")
	signIn(testPassword)
	look("code")
	b.Fill("Code", recovery)
	b.Press("Sign in")
	b.Open(console + "/users")
	b.Press("Add a local user")
	b.Fill("User name", "ben")
	b.Fill("Operator of the tags", "web")
	b.Fill("New password", testPassword)
	b.Fill("Repeat the password", testPassword)
	look("add")
	b.Press("Apply")
	b.Sees("The user ben was added")
	b.Open(console + "/users")
	b.Sees("operator for the tag web")
	look("users")
	for _, form := range []string{"Roles", "Password", "Disable", "Remove"} {
		b.Run(`location.href = [...document.querySelectorAll("a.button")].findLast(a => a.textContent === "` + form + `…").href; ""`)
		b.Sees("Cancel")
		look("form-" + strings.ToLower(form))
		b.Press("Cancel")
	}
	b.Press("anna")
	b.Press("Русский")
	b.Open(console + "/users")
	look("users-russian")
}
