package web

import (
	"net/http"

	"quorate/cluster"
	"quorate/cluster/api/apipb"
	"quorate/node/users/signin"
	"quorate/node/users/signin/oidc"
	"quorate/ui/console/i18n"
	"quorate/ui/console/kit"
	"quorate/ui/console/users"
)

// beginTrial checks the role for showTrial too, because the browser returns from the provider without the session's cookie.
func (c *Console) beginTrial(w http.ResponseWriter, r *http.Request, u kit.User) {
	if p := (kit.Page{Lang: i18n.LanguageOf(r), Node: c.Node, User: u, Still: true}); !p.Administers() {
		c.server.RenderError(w, p, kit.ErrRole)
		return
	}
	c.beginFlow(w, r, true)
}

type trialView struct {
	signin.Preview
	Roles []string
}

// showTrial shows what a sign-in with OpenID Connect would give.
func (c *Console) showTrial(w http.ResponseWriter, r *http.Request, flow oidc.Flow) {
	p := kit.Page{Node: c.Node, Lang: i18n.LanguageOf(r)}
	q := r.URL.Query()
	preview, err := c.SignIn.PreviewWithProvider(r.Context(), flow, q.Get("state"), q.Get("code"))
	if err != nil {
		p.Said = i18n.Sentence(i18n.ErrorText(p.Lang, err))
	}
	var grants []*apipb.GrantInfo
	for _, g := range preview.Grants {
		grants = append(grants, &apipb.GrantInfo{Role: cluster.UserRoleWord(g.Role), Tag: g.Tag})
	}
	p.View = trialView{preview, users.RoleTexts(&p, grants)}
	c.server.Render(w, "signin_trial.html", p)
}
