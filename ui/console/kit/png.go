package kit

import (
	"net/http"

	"connectrpc.com/connect"

	"quorate/ui/console/i18n"
)

// ServePNG responds with a picture, or with the error of the call that should have returned it.
func ServePNG(w http.ResponseWriter, r *http.Request, picture []byte, err error) {
	if err != nil {
		status := http.StatusNotFound
		if connect.CodeOf(err) == connect.CodePermissionDenied {
			status = http.StatusForbidden
		}
		http.Error(w, i18n.ErrorText(i18n.LanguageOf(r), err), status)
		return
	}
	w.Header().Set("Content-Type", "image/png")
	_, _ = w.Write(picture) // fails only if the browser has disconnected
}
