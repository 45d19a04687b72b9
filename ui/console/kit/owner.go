package kit

import (
	"context"
	"net/http"

	"connectrpc.com/connect"

	"quorate/cluster/api/apipb"
	"quorate/cluster/api/apipb/apipbconnect"
	"quorate/ui/console/i18n"
)

// asOwner is the input that makes any form ask for an owner's credentials. It is for the requests that need root only because of a value.
const asOwner = "as-owner"

// credentialFields ask an owner for the credentials again.
var credentialFields = []Field{
	{
		Name: "owner-password", Label: "Your password",
		Hint: "This needs the rights of root on the servers.", Kind: "current-secret", Must: true,
	},
	{
		Name: "owner-code", Label: "Your code", Kind: "one-time-secret", Must: true,
		Hint: "From your authenticator app, or a recovery code. Each works once, so you may have to wait for the next one.",
	},
}

// requireRoot lets an owner confirm the plan. Anybody else gets only its command.
func (v *WizardView) requireRoot(u User) {
	v.Plan.AsRoot = true
	v.Plan.MustBeSeen = true
	v.AtOnce = false
	v.OnlyRoot = !u.Owner
	if u.Owner {
		v.Secrets = append(v.Secrets, credentialFields...)
	}
}

// confirmedKey has the name of the owner who has confirmed the work of a context.
type confirmedKey struct{}

func isConfirmedBy(ctx context.Context, u User) bool {
	name, is := ctx.Value(confirmedKey{}).(string)
	return is && name == u.Name
}

// confirm checks an owner's credentials, and returns the work with the rights of root. Nothing else gets them.
func (s *Server) confirm(r *http.Request, u User, work Work) (Work, error) {
	in := Input(r.Form)
	request := &apipb.OwnerConfirmRequest{Password: in.Secret("owner-password"), Code: in.Get("owner-code")}
	owners := apipbconnect.NewOwnerServiceClient(s.TransportOf(u), "http://clusterd")
	if _, err := owners.OwnerConfirm(r.Context(), connect.NewRequest(request)); err != nil {
		return nil, err
	}
	return func(ctx context.Context, api Service, tell func(i18n.Phrase)) (Outcome, error) {
		return work(context.WithValue(ctx, confirmedKey{}, u.Name), api, tell)
	}, nil
}

// mayRepeatAsOwner reports whether a job was refused to an owner who had not confirmed it.
func (j *job) mayRepeatAsOwner(u User, failure error) bool {
	return u.Owner && !j.asRoot && connect.CodeOf(failure) == connect.CodePermissionDenied
}
