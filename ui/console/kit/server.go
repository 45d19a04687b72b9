package kit

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"html/template"
	"io/fs"
	"maps"
	"net/http"
	"reflect"
	"sync"
	"time"

	"go.uber.org/zap"
	"golang.org/x/sync/singleflight"

	"quorate/internal/bounded"
)

// Section is a part of the console, such as that for backups.
type Section struct {
	Views   map[string]View   // by path
	Wizards map[string]Wizard // by their names in URLs
	Acts    map[string]Action // by the names of their buttons
	// Templates has the files *.html of the section, and functions those that only they call. Both are optional.
	Templates fs.FS
	Functions template.FuncMap
	// Routes adds the routes that are not pages. It is optional.
	Routes func(*Server, *http.ServeMux)
	// LargeBodies has the size limit, by path, of requests that are larger than a form.
	LargeBodies map[string]int64
	// Sample records metrics. It is optional, and called every recordInterval.
	Sample func(ctx context.Context, s *Server, now time.Time)
	// TaskBar returns the data of the template "task-bar". One section has it.
	TaskBar func(*Page) any
}

// Host is what a server needs from its node.
type Host struct {
	Node string
	Log  *zap.Logger
	// Services returns the node's API handler, without authentication.
	Services func() http.Handler
	// Authenticate returns the user of a request.
	Authenticate func(*http.Request) (User, error)
	// NoteActivity postpones the idle timeout of an authenticated request's session.
	NoteActivity func(*http.Request)
	// Files has the directory static.
	Files fs.FS
	// Submissions is nil if the nodes do not share their forms.
	Submissions SubmissionBook
}

// Server serves the pages, forms and buttons of the sections to users who are signed in.
type Server struct {
	Host
	// Open counts what the pages of each user have open: live updates, screens and chunks of uploads.
	Open bounded.Allowances

	sections  []Section
	Views     map[string]View
	Wizards   map[string]Wizard
	Acts      map[string]Action
	templates *template.Template
	contents  contents
	cache     cache
	Jobs      jobs
	pressed   singleflight.Group // button actions in progress
	live      chan struct{}      // semaphore for live-updated pages
	state     sync.Map           // see stateOf and slots
}

// NewServer joins the sections. It fails if two of them use the same name.
func NewServer(h Host, sections ...Section) (*Server, error) {
	s := &Server{
		Host: h, sections: append([]Section{jobSection}, sections...), live: make(chan struct{}, maxLive),
		Views: map[string]View{}, Wizards: map[string]Wizard{}, Acts: map[string]Action{},
	}
	for _, x := range s.sections {
		if err := errors.Join(addAll(s.Views, x.Views), addAll(s.Wizards, x.Wizards), addAll(s.Acts, x.Acts)); err != nil {
			return nil, err
		}
	}
	var err error
	s.templates, err = parseTemplates(s.sections)
	return s, err
}

func addAll[V any](all, more map[string]V) error {
	for name, v := range more {
		if _, taken := all[name]; taken {
			return fmt.Errorf("two sections of the console define %q", name)
		}
		all[name] = v
	}
	return nil
}

// maxForm limits the size of a request body, in bytes.
const maxForm = 64 << 10

// Handler returns the handler of all routes.
func (s *Server) Handler() http.Handler {
	m := http.NewServeMux()
	m.HandleFunc("GET /live", s.SignedIn(s.updates))
	m.HandleFunc("GET /suggest", s.SignedIn(s.suggest))
	m.HandleFunc("POST /do", s.SignedIn(s.do))
	m.HandleFunc("/wizard", s.SignedIn(s.wizardPage))
	m.HandleFunc("POST /wizard/preview", s.SignedIn(s.previewPage))
	for path := range s.Views {
		m.HandleFunc("GET "+path, s.SignedIn(s.servePage))
	}
	m.HandleFunc("GET /job/file", s.SignedIn(s.serveDownload))
	largeBodies := map[string]int64{"/wizard": maxFormWithFiles} // parseForm has the usual limit
	for _, x := range s.sections {
		maps.Copy(largeBodies, x.LargeBodies)
		if x.Routes != nil {
			x.Routes(s, m)
		}
	}
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		http.MaxBytesHandler(m, cmp.Or(largeBodies[r.URL.Path], maxForm)).ServeHTTP(w, r)
	})
}

// Record samples the metrics of all sections until the context ends.
func (s *Server) Record(ctx context.Context) {
	tick := time.NewTicker(RecordInterval)
	defer tick.Stop()
	for {
		var sampling sync.WaitGroup
		limited, cancel := context.WithTimeout(ctx, ViewTime)
		for _, x := range s.sections {
			if x.Sample != nil {
				sampling.Go(func() {
					defer Recover(s.Log, nil)
					x.Sample(limited, s, time.Now())
				})
			}
		}
		sampling.Wait()
		cancel()
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
	}
}

func (s *Server) taskBar(p Page) any {
	for _, x := range s.sections {
		if x.TaskBar != nil {
			return x.TaskBar(&p)
		}
	}
	return nil
}

// StateOf returns the server's one value of a type, in which a section keeps what outlasts a request. It begins as the zero value.
func StateOf[T any](s *Server) *T {
	v, _ := s.state.LoadOrStore(reflect.TypeFor[T](), new(T))
	state, _ := v.(*T) // the key is its type
	return state
}

// Slots returns the server's semaphore for a kind of work, of which size may run at once.
func (s *Server) Slots(kind string, size int) chan struct{} {
	v, _ := s.state.LoadOrStore(kind, make(chan struct{}, size))
	semaphore, _ := v.(chan struct{}) // only this method uses strings as keys
	return semaphore
}

// SignedIn passes requests of signed-in users to next, and redirects others to the sign-in page.
func (s *Server) SignedIn(next func(http.ResponseWriter, *http.Request, User)) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		u, err := s.Authenticate(r)
		if err != nil && r.URL.Path == "/live" {
			http.Error(w, err.Error(), http.StatusUnauthorized)
			return
		}
		if err != nil {
			s.rememberDestination(w, r)
			http.Redirect(w, r, "/signin", http.StatusSeeOther)
			return
		}
		s.NoteActivity(r)
		next(w, r, u)
	}
}

// RecordInterval is the time between two calls of each section's Sample.
const RecordInterval = time.Minute
