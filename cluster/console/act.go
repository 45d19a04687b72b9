package console

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"time"

	"connectrpc.com/connect"
	"go.uber.org/zap"

	"quorate/cluster/answer"
	"quorate/cluster/api/apipb"
	"quorate/internal/shell"
)

// act is a button that performs an action on a VM, a group, a node or a volume.
type act struct {
	Name, On, To string
	// Was is the object's state when the button was rendered. The button does nothing once that state has
	// changed, so a repeated request is not executed twice, even on another node after a failover.
	Was     string
	Says    string
	First   bool     // marks the primary button
	Choices []string // nodes from which the user chooses To
	Loses   string   // data loss warning that the user must confirm
	Same    string   // equivalent command, if it cannot be derived from On and To
}

func groupState(g *apipb.GroupInfo) string {
	return fmt.Sprintf("%s/%d/%s/%s", g.GetOwner(), g.GetEpoch(), g.GetDesired(), g.GetMigratingTo())
}

func nodeState(n *apipb.NodeInfo) string { return fmt.Sprintf("%s/%d", n.GetState(), n.GetEpoch()) }

func volumeState(v *apipb.VolumeInfo) string {
	return fmt.Sprintf("%s/%d", v.GetCoordinator(), v.GetEpoch())
}

func ofGroup(s *apipb.StatusResponse, name string) string { return groupState(groupNamed(s, name)) }

func ofNode(s *apipb.StatusResponse, name string) string { return nodeState(nodeNamed(s, name)) }

func ofVolume(s *apipb.StatusResponse, name string) string {
	for _, v := range s.Volumes {
		if v.Name == name {
			return volumeState(v)
		}
	}
	return ""
}

// ofAny is the state function for buttons that are valid in any cluster state.
func ofAny(*apipb.StatusResponse, string) string { return "" }

var errButton = fault("this button is unknown: reload the page")

func groupAct(g *apipb.GroupInfo, name, says string) act {
	return act{Name: name, On: g.Name, Was: groupState(g), Says: says}
}

// Command returns the equivalent clusterctl command.
func (a act) Command() string {
	if a.Same != "" {
		return a.Same
	}
	text := command(acts[a.Name].command, shell.Quote(a.On))
	if len(a.Choices) > 0 {
		return text + " --to NODE"
	}
	if a.To != "" {
		text += " --to " + shell.Quote(a.To)
	}
	return text
}

// actTime limits the wait for an action's response. A slower action continues, and the page shows its
// progress.
const actTime = 10 * time.Second

// action is what a button does.
type action struct {
	command  string
	does     string // confirmation message; a format for the object's name
	standing func(s *apipb.StatusResponse, name string) string
	do       func(ctx context.Context, api service, on, to string) error
}

// acts maps button names to their actions.
var acts = merged(clusterActs, vmActs)

// confirmationError says that an action has done nothing, because the user must confirm it on the page with this path.
type confirmationError string

func (e confirmationError) Error() string { return "it must be confirmed at " + string(e) }

func start(ctx context.Context, api service, on, _ string) error {
	_, err := api.VmStart(ctx, connect.NewRequest(&apipb.VmStartRequest{Name: on}))
	return err
}

func stop(ctx context.Context, api service, on, _ string) error {
	_, err := api.VmStop(ctx, connect.NewRequest(&apipb.VmStopRequest{Name: on}))
	return err
}

func shutDown(ctx context.Context, api service, on, _ string) error {
	_, err := api.VmStop(ctx, connect.NewRequest(&apipb.VmStopRequest{Name: on, NeverCut: true}))
	return err
}

func switchOff(ctx context.Context, api service, on, _ string) error {
	_, err := api.VmStop(ctx, connect.NewRequest(&apipb.VmStopRequest{Name: on, Hard: true}))
	return err
}

// migrate returns once the migration is accepted. The cluster completes it even if no client is watching.
func migrate(ctx context.Context, api service, on, to string) error {
	stream, err := api.LiveMigrate(ctx, connect.NewRequest(&apipb.LiveMigrateRequest{Vm: on, To: to}))
	if err != nil {
		return err
	}
	defer stream.Close()
	if stream.Receive() {
		return nil
	}
	return stream.Err()
}

// do executes a button's action and redirects back to the page with the result.
func (c *Console) do(w http.ResponseWriter, r *http.Request, u user) {
	back := "/"
	if p, err := url.Parse(r.PostFormValue("back")); err == nil && views[patternOf(p.Path)].make != nil {
		back = p.RequestURI()
	}
	a := act{Name: r.PostFormValue("act"), On: r.PostFormValue("on"), To: r.PostFormValue("to"), Was: r.PostFormValue("was")}
	if _, is := acts[a.Name]; !is || a.On == "" {
		http.Error(w, plain(langOf(r), errButton), http.StatusBadRequest)
		return
	}
	// The requests of a double click share one result. The browser drops the first request, which must not
	// cancel the action.
	end, err, _ := c.pressed.Do(fmt.Sprintf("%q", []string{u.name, a.Name, a.On, a.To, a.Was}), func() (any, error) {
		return c.press(context.WithoutCancel(r.Context()), u, a)
	})
	if page, is := errors.AsType[confirmationError](err); is {
		http.Redirect(w, r, string(page), http.StatusSeeOther)
		return
	}
	setResultCookie(w, end.(phrase).in(langOf(r)))
	http.Redirect(w, r, back, http.StatusSeeOther)
}

// press executes an action unless its button is stale, and returns the result message. The only error is a confirmationError.
func (c *Console) press(ctx context.Context, u user, a act) (phrase, error) {
	ctx, cancel := context.WithTimeout(ctx, actTime)
	defer cancel()
	api, how := c.client(u), acts[a.Name]
	now, err := api.Status(ctx, connect.NewRequest(&apipb.StatusRequest{}))
	switch {
	case err != nil:
		return say("This has failed: %s", err), nil
	case answer.AwaitsLeader(now.Msg):
		return say("Nothing was done, because this node has not reached a leader yet."), nil
	case now.Msg.Stale:
		return say("Nothing was done, because there is no quorum."), nil
	case how.standing(now.Msg, a.On) != a.Was:
		return say("%s has changed since the button was shown, so nothing more was done.", a.On), nil
	}
	err = how.do(ctx, api, a.On, a.To)
	if _, asks := errors.AsType[confirmationError](err); asks {
		return phrase{}, err
	}
	c.forgetCaches() // otherwise the next page would show the old state, with stale buttons
	c.Log.Info("console action", zap.String("user", u.name), zap.String("act", a.Name), zap.String("on", a.On), zap.String("to", a.To),
		zap.Error(err))
	switch {
	case err == nil:
		return say(how.does, a.On), nil
	case ctx.Err() != nil:
		return say("The cluster has not finished yet. This page shows the progress."), nil
	}
	return say("This has failed: %s", err), nil
}

// saidCookie carries the result message of the last action to the next page.
const saidCookie = "__Host-quorate-said"

// maxSaid limits the result message, in bytes: browsers accept cookies of 4096 bytes (RFC 6265bis, section
// 5.6).
const maxSaid = 3000

func setResultCookie(w http.ResponseWriter, text string) {
	value, age := url.QueryEscape(text), 60
	if text == "" {
		age = -1
	}
	if len(value) > maxSaid {
		value = url.QueryEscape(strings.ToValidUTF8(text[:maxSaid/4], "")) + "..."
	}
	http.SetCookie(w, &http.Cookie{
		Name: saidCookie, Value: value, Path: "/", Secure: true, HttpOnly: true, SameSite: http.SameSiteStrictMode, MaxAge: age,
	})
}
