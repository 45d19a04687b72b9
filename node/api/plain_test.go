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

// TestPlainJSONRefusesDownloads checks that no script takes the last piece of a file for the file.
func TestPlainJSONRefusesDownloads(t *testing.T) {
	services := newSourceRig(t).h.Services()
	for _, call := range []string{
		apipbconnect.ClusterServiceBackupFileGetProcedure, apipbconnect.ClusterServiceBackupExportVmProcedure,
		apipbconnect.ClusterServiceVmExportProcedure, apipbconnect.ClusterServiceLogCollectProcedure,
	} {
		for _, path := range []string{call, access.StartPrefix + call} {
			if status, text := postJSON(t, services, path, "{}"); status != http.StatusBadRequest || !strings.Contains(text, "Connect or gRPC") {
				t.Errorf("%s = %d %.200s, want a refusal that names another client", path, status, text)
			}
		}
	}
}

func TestPanicOfAStartedCallIsItsError(t *testing.T) {
	starts := newSourceRig(t).h.starts(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { panic("a bug") }))
	status, text := postJSON(t, starts, access.StartPrefix+apipbconnect.ClusterServiceVmStartProcedure, "{}")
	if status != http.StatusInternalServerError && !strings.Contains(text, `"failed"`) { // on a busy host it is a task by then
		t.Errorf("a started call that panics = %d %s, want an internal error", status, text)
	}
}
