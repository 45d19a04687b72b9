package kit

import (
	"context"
	"errors"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"connectrpc.com/connect"
	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	"quorate/cluster/access"
	"quorate/cluster/api/apipb"
	"quorate/ui/console/i18n"
)

func faultyCode() { panic("a planted fault") }

func TestPanicFailsOnlyItsOwnWork(t *testing.T) {
	user := User{Name: "anna", Role: access.Reader}
	wantFault := func(t *testing.T, err error) {
		t.Helper()
		if !errors.Is(err, errPanic) {
			t.Errorf("got the error %v, want %v", err, errPanic)
		}
	}
	call := func(t *testing.T, s *Server, handler http.HandlerFunc) {
		s.Services = func() http.Handler { return handler }
		_, err := s.Client(user).Status(t.Context(), connect.NewRequest(&apipb.StatusRequest{}))
		wantFault(t, err)
		if code := connect.CodeOf(err); code != connect.CodeInternal {
			t.Errorf("got the code %v, want one that no caller retries", code)
		}
	}
	for name, try := range map[string]func(*testing.T, *Server){
		"call": func(t *testing.T, s *Server) {
			call(t, s, func(http.ResponseWriter, *http.Request) { faultyCode() })
		},
		"call whose response has begun": func(t *testing.T, s *Server) {
			call(t, s, func(w http.ResponseWriter, _ *http.Request) {
				w.Header().Set("Content-Type", "application/proto") // an empty body would be a valid response
				w.WriteHeader(http.StatusOK)
				faultyCode()
			})
		},
		"job": func(t *testing.T, s *Server) {
			j, err := s.begin(&job{ID: "form"}, user, func(context.Context, Service, func(i18n.Phrase)) (Outcome, error) {
				faultyCode()
				return Outcome{}, nil
			})
			if err != nil {
				t.Fatal(err)
			}
			<-j.Done
			wantFault(t, j.Failure())
		},
		"fetch": func(t *testing.T, s *Server) {
			wantFault(t, Cached(s, user, "", func(context.Context, Service) (int, error) {
				faultyCode()
				return 0, nil
			}).Err)
		},
		"sample": func(t *testing.T, s *Server) {
			ctx, cancel := context.WithCancel(t.Context())
			cancel() // after the first sample
			s.sections = []Section{{Sample: func(context.Context, *Server, time.Time) { faultyCode() }}}
			s.Record(ctx)
		},
		"update of a page": func(t *testing.T, s *Server) {
			s.Authenticate = func(*http.Request) (User, error) {
				faultyCode()
				return user, nil
			}
			changes := make(chan string)
			go s.follow(t.Context(), httptest.NewRequest(http.MethodGet, "/live", nil), user, &url.URL{}, changes)
			if text, isOpen := <-changes; isOpen {
				t.Errorf("the page got %q, want the end of its stream", text)
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				core, logged := observer.New(zap.ErrorLevel)
				try(t, &Server{Log: zap.New(core), Services: http.NotFoundHandler})
				if all := logged.All(); len(all) != 1 || !strings.Contains(all[0].ContextMap()["stack"].(string), "faultyCode") {
					t.Errorf("the log has %v, want one error with the stack of the panic", all)
				}
			})
		})
	}
}
