package kit

import (
	"net/http"
	"net/url"
)

// destinationCookie has the page that a browser asked for before it was signed in.
const destinationCookie = "__Host-quorate-destination"

const (
	// destinationSeconds is how long a sign-in may take.
	destinationSeconds = 30 * 60
	// maxDestination keeps the cookie below the 4,096 bytes that browsers must accept (RFC 6265, section 6.1).
	maxDestination = 3800
)

// setDestination uses SameSite=Lax, because a link in an e-mail and the return from a provider both come from other sites.
func setDestination(w http.ResponseWriter, value string, seconds int) {
	http.SetCookie(w, &http.Cookie{
		Name: destinationCookie, Value: value, Path: "/", Secure: true, HttpOnly: true, SameSite: http.SameSiteLaxMode, MaxAge: seconds,
	})
}

func (s *Server) isDestination(path string) bool {
	_, isPage := s.Views[patternOf(path)]
	return isPage || path == "/wizard"
}

// rememberDestination ignores the requests of scripts and forms.
func (s *Server) rememberDestination(w http.ResponseWriter, r *http.Request) {
	value := url.QueryEscape(r.URL.RequestURI())
	isLink := r.Method == http.MethodGet && r.Header.Get("Sec-Fetch-Mode") == "navigate"
	if isLink && s.isDestination(r.URL.Path) && len(value) <= maxDestination {
		setDestination(w, value, destinationSeconds)
	}
}

// TakeDestination returns the page to open after a sign-in, which is always one of this console.
func (s *Server) TakeDestination(w http.ResponseWriter, r *http.Request) string {
	k, err := r.Cookie(destinationCookie)
	if err != nil {
		return "/"
	}
	setDestination(w, "", -1)
	address, _ := url.QueryUnescape(k.Value) // on error it is empty, which is no page
	asked, err := url.ParseRequestURI(address)
	if err != nil || !s.isDestination(asked.Path) {
		return "/"
	}
	return (&url.URL{Path: asked.Path, RawQuery: asked.Query().Encode()}).RequestURI()
}
