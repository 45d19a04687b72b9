package api

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"quorate/cluster/access"
	"quorate/cluster/api/apipb/apipbconnect"
)

func postJSON(t *testing.T, to http.Handler, path, body string) (status int, text string) {
	r := httptest.NewRequestWithContext(t.Context(), http.MethodPost, path, strings.NewReader(body))
	r.Header.Set("Content-Type", "application/json")
	w := httptest.NewRecorder()
	access.Guard(to, access.LocalRoot).ServeHTTP(w, r)
	return w.Code, w.Body.String()
}

func TestPanicOfAStartedCallIsItsError(t *testing.T) {
	starts := newSourceRig(t).h.starts(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { panic("a bug") }))
	status, text := postJSON(t, starts, access.StartPrefix+apipbconnect.ClusterServiceVmStartProcedure, "{}")
	if status != http.StatusInternalServerError && !strings.Contains(text, `"failed"`) { // on a busy host it is a task by then
		t.Errorf("a started call that panics = %d %s, want an internal error", status, text)
	}
}
