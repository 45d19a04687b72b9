package kit

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"strings"
	"sync"
	"time"

	"quorate/internal/bounded"
	"quorate/ui/console/i18n"
)

// LiveInterval is the refresh interval of open pages.
const LiveInterval = time.Second

// liveLimit is a user's share of maxLive.
var liveLimit = bounded.Allowance{Kind: "live pages", PerUser: 32}

var errOwnPages = i18n.Fault("you have %d live pages open on this node, the limit for a user: close some of them", liveLimit.PerUser)

// updates sends the content of a page, its frame and its task bar, whenever they have changed (WHATWG HTML, "Server-sent events").
// A page on which the user types names no page, and gets only the frame and the task bar.
func (s *Server) updates(w http.ResponseWriter, r *http.Request, u User) {
	at, err := url.Parse(r.URL.Query().Get("page"))
	if err != nil {
		http.Error(w, "page: "+err.Error(), http.StatusBadRequest)
		return
	}
	release, ok := s.Open.Take(liveLimit, u.Name)
	if !ok {
		http.Error(w, i18n.Sentence(i18n.ErrorText(i18n.LanguageOf(r), errOwnPages)), http.StatusTooManyRequests)
		return
	}
	defer release()
	select {
	case s.live <- struct{}{}:
		defer func() { <-s.live }()
	default:
		http.Error(w, fmt.Sprintf("%d pages are already open: reload this page to update it", maxLive), http.StatusServiceUnavailable)
		return
	}
	w.Header().Set("Content-Type", "text/event-stream")
	out := http.NewResponseController(w)
	_ = out.SetReadDeadline(time.Time{}) // the request's read deadline would end the stream
	ctx, cancel := context.WithCancel(r.Context())
	defer cancel()
	changes := make(chan string)
	go s.follow(ctx, r, u, at, changes)
	// Heartbeats tell the page that the node is alive, even while rendering is slow.
	tick := time.NewTicker(LiveInterval)
	defer tick.Stop()
	for err == nil { // after an error the browser reconnects, to another node if this one is down
		select {
		case text, more := <-changes:
			if !more {
				return
			}
			_, err = fmt.Fprint(w, text)
		case <-tick.C:
			_, err = fmt.Fprint(w, "event: same\ndata:\n\n")
		}
		if err == nil {
			err = out.Flush()
		}
	}
}

// follow sends an event with JSON for each part of a page that has changed. It closes the channel when the session
// is over, or the user is revoked.
func (s *Server) follow(ctx context.Context, r *http.Request, u User, at *url.URL, changes chan<- string) {
	defer close(changes)
	defer Recover(s.Log, nil)
	tick := time.NewTicker(LiveInterval)
	defer tick.Stop()
	sent := map[string]string{} // by the event's header
	send := func(header, now string, err error) bool {
		if before, is := sent[header]; err != nil || is && now == before {
			return err == nil
		}
		sent[header] = now
		text, _ := json.Marshal(now) // marshaling a string cannot fail
		select {
		case changes <- fmt.Sprintf("%sdata: %s\n\n", header, text):
			return true
		case <-ctx.Done():
			return false
		}
	}
	for {
		if now, err := s.Authenticate(r); err != nil || now.rightsKey() != u.rightsKey() {
			return
		}
		parts, err := s.content(r, u, at)
		if at.Path != "" && !send("", parts.main, err) || !send("event: frame\n", parts.frame, err) {
			return
		}
		p := Page{Lang: i18n.LanguageOf(r), User: u, Path: at.String(), Server: s}
		p.Tasks = s.taskBar(p)
		var bar strings.Builder
		if err := s.templates.ExecuteTemplate(&bar, "task-bar", p); !send("event: tasks\n", bar.String(), err) {
			return
		}
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
	}
}

// contents caches rendered pages, so that each is rendered once per interval regardless of the number of
// viewers.
type contents struct {
	mu  sync.Mutex
	all map[string]*content
}

// forgetCaches makes the next pages show the effect of a change to the cluster.
func (s *Server) forgetCaches() {
	s.contents.forget()
	s.cache.expire()
}

func (c *contents) forget() {
	c.mu.Lock()
	defer c.mu.Unlock()
	clear(c.all)
}

type content struct {
	mu   sync.Mutex // held while the page is rendered
	at   time.Time
	text liveParts
	err  error
}

// liveParts are the parts of a page that follow the cluster.
type liveParts struct{ main, frame string }

// content renders the dynamic part of a page. All users with the same rights share it, except for the pages
// that show the user's own jobs or account.
func (s *Server) content(r *http.Request, u User, at *url.URL) (liveParts, error) {
	lang, now := i18n.LanguageOf(r), time.Now()
	// A form follows only the frame, and has no path. Its RequestURI would be that of the summary.
	key := u.rightsKey() + lang + " " + at.Path + "?" + at.RawQuery
	if s.Views[patternOf(at.Path)].Personal {
		key += " " + u.Session + " " + u.Name // a result may be only for the session that has started its job
	}
	s.contents.mu.Lock()
	maps.DeleteFunc(s.contents.all, func(_ string, x *content) bool {
		if !x.mu.TryLock() {
			return false
		}
		defer x.mu.Unlock()
		return now.Sub(x.at) > forgetContent
	})
	x := s.contents.all[key]
	if x == nil {
		x = (&content{at: now.Add(-LiveInterval)})
		if s.contents.all == nil {
			s.contents.all = map[string]*content{}
		}
		s.contents.all[key] = x
	}
	s.contents.mu.Unlock()
	x.mu.Lock()
	defer x.mu.Unlock()
	if now.Sub(x.at) >= LiveInterval*9/10 {
		began := time.Now()
		x.text, x.err = s.makeContent(u, at, lang)
		// A page that rendered quickly is rendered again at the next tick. The result of a slow render is
		// shared with the requests that waited for it.
		if x.at = time.Now(); x.at.Sub(began) < LiveInterval/2 {
			x.at = began
		}
	}
	return x.text, x.err
}

// forgetContent is how long a page without viewers stays in the cache.
const forgetContent = 10 * time.Second

// makeContent also has the frame for a path that is not a page, such as the empty one.
func (s *Server) makeContent(u User, at *url.URL, lang string) (liveParts, error) {
	// Other requests wait for this result too, so it must not depend on one request's context.
	p, file, err := s.show(context.Background(), u, at.Path, at.Query(), lang)
	if err != nil { // for example, the VM has been deleted
		p.failed(err)
		file = "error.html"
	}
	var main, frame strings.Builder
	err = errors.Join(s.templates.ExecuteTemplate(&main, strings.TrimSuffix(file, ".html")+"-main", p),
		s.templates.ExecuteTemplate(&frame, "frame", p))
	return liveParts{main.String(), frame.String()}, err
}

// maxLive is how many open pages a node keeps up to date at once.
const maxLive = 200
