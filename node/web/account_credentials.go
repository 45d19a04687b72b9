package web

import (
	"context"
	"fmt"
	"image/color"
	"net/http"
	"slices"
	"strings"

	"connectrpc.com/connect"
	"github.com/boombuler/barcode/qr"

	"quorate/cluster"
	"quorate/cluster/access/credential"
	"quorate/cluster/api/apipb"
	"quorate/ui/console/i18n"
	"quorate/ui/console/kit"
	"quorate/ui/console/users"
)

// These forms are not wizards, because they must renew the session's cookie, and because a job would keep the recovery
// codes in memory.

// credentialView is a form with which a user changes the password or the second factor.
type credentialView struct {
	Fault     string
	MinLength int
	// Enrolled means that the user has a second factor, and Removing that the form removes it.
	Enrolled, Removing bool
	Key                string // the new TOTP key
	QR                 qrPicture
	RecoveryCodes      []string
}

// Factor returns the view, for the templates that it shares with signinView.
func (v *credentialView) Factor() *credentialView { return v }

// GroupedKey returns the key in groups, for typing.
func (v *credentialView) GroupedKey() string {
	var groups []string
	for group := range slices.Chunk([]byte(v.Key), 4) {
		groups = append(groups, string(group))
	}
	return strings.Join(groups, " ")
}

// qrPicture is a QR code as an SVG path in a square.
type qrPicture struct {
	Size int
	Path string
}

func qrOf(text string) (qrPicture, error) {
	const margin = 4 // scanners need an empty border
	code, err := qr.Encode(text, qr.M, qr.Auto)
	if err != nil {
		return qrPicture{}, err
	}
	var path strings.Builder
	size := code.Bounds().Dx()
	for y := range size {
		for x := range size {
			if color.GrayModel.Convert(code.At(x, y)) == (color.Gray{}) {
				fmt.Fprintf(&path, "M%d %dh1v1h-1z", x+margin, y+margin)
			}
		}
	}
	return qrPicture{size + 2*margin, path.String()}, nil
}

// credentialForm begins a page for a local user, and optionally for one of an LDAP directory. It returns nil if it has responded
// with an error.
func (c *Console) credentialForm(w http.ResponseWriter, r *http.Request, u kit.User, alsoLDAP bool) (*kit.Page, *credentialView) {
	ctx, cancel := context.WithTimeout(r.Context(), kit.ViewTime)
	defer cancel()
	p := &kit.Page{Lang: i18n.LanguageOf(r), Node: c.Node, User: u, Path: r.URL.Path, Still: true}
	var own *connect.Response[apipb.OwnAccountResponse]
	_, err := c.server.NewViewRequest(ctx, p, nil)
	if err == nil {
		own, err = c.server.AccountClient(u).OwnAccount(ctx, connect.NewRequest(&apipb.OwnAccountRequest{}))
	}
	if err == nil && !users.IsLocal(own.Msg.Account) && (!alsoLDAP || !hasPassword(own.Msg)) {
		err = i18n.Fault("this page is for local users: you have no password in this cluster")
	}
	if err != nil {
		c.server.RenderError(w, *p, err)
		return nil, nil
	}
	v := &credentialView{MinLength: credential.MinPasswordLength, Enrolled: own.Msg.Account.SecondFactor}
	p.View = v
	return p, v
}

// hasPassword relies on the fingerprint, which is only for users who can use `clusterctl login`.
func hasPassword(own *apipb.OwnAccountResponse) bool {
	return own.Account != nil && own.Fingerprint != ""
}

// keepSession keeps this browser signed in after a change that has ended all sessions of the user.
func (c *Console) keepSession(w http.ResponseWriter, r *http.Request) {
	if s, _, valid := c.sessionOf(r); valid && len(s.Certificate) == cluster.StampSize {
		s.Certificate = cluster.NextStamp(s.Certificate)
		c.beginSession(w, r, c.Cluster.ConsoleSecret(), s)
	}
}

func (c *Console) passwordPage(w http.ResponseWriter, r *http.Request, u kit.User) {
	p, v := c.credentialForm(w, r, u, false)
	if p == nil {
		return
	}
	p.Health.Title = p.T("Change your password")
	if r.Method == http.MethodPost {
		request := &apipb.OwnPasswordSetRequest{Password: r.PostFormValue("password"), NewPassword: r.PostFormValue("new_password")}
		err := users.CheckNewPassword(request.NewPassword, r.PostFormValue("again"))
		if err == nil {
			_, err = c.server.AccountClient(u).OwnPasswordSet(r.Context(), connect.NewRequest(request))
		}
		if err == nil {
			c.keepSession(w, r)
			kit.SetResultCookie(w, p.T("Your password was changed. Your other sessions and your access files have ended."))
			http.Redirect(w, r, "/account", http.StatusSeeOther)
			return
		}
		v.Fault = i18n.Sentence(i18n.ErrorText(p.Lang, err))
	}
	c.server.Render(w, "password.html", *p)
}

func (c *Console) secondFactorPage(w http.ResponseWriter, r *http.Request, u kit.User) {
	p, v := c.credentialForm(w, r, u, true)
	if p == nil {
		return
	}
	if v.Removing = r.FormValue("remove") != ""; v.Removing && !v.Enrolled {
		http.Redirect(w, r, "/account", http.StatusSeeOther)
		return
	}
	p.Health.Title = p.T("Remove your second factor")
	if !v.Removing {
		p.Health.Title = p.T("Set up a second factor")
		if v.Key = r.PostFormValue("key"); !credential.ValidKey(v.Key) { // after a wrong code, the app already has the key
			v.Key = credential.NewKey()
		}
		var err error
		if v.QR, err = qrOf(credential.KeyURL(v.Key, p.Status.Cluster.Name, u.Name)); err != nil {
			c.server.RenderError(w, *p, err)
			return
		}
	}
	if r.Method == http.MethodPost {
		res, err := c.server.AccountClient(u).OwnSecondFactorSet(r.Context(), connect.NewRequest(&apipb.OwnSecondFactorSetRequest{
			Password: r.PostFormValue("password"), CurrentCode: r.PostFormValue("current_code"), Key: v.Key, Code: r.PostFormValue("code"),
		}))
		switch {
		case err != nil:
			v.Fault = i18n.Sentence(i18n.ErrorText(p.Lang, err))
		case v.Removing:
			c.keepSession(w, r)
			kit.SetResultCookie(w, p.T("Your second factor was removed."))
			http.Redirect(w, r, "/account", http.StatusSeeOther)
			return
		default:
			c.keepSession(w, r)
			p.Health.Title, v.RecoveryCodes = p.T("Save your recovery codes"), res.Msg.RecoveryCodes
		}
	}
	c.server.Render(w, "second_factor.html", *p)
}
