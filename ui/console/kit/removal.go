package kit

import "quorate/cluster/api/apipb/apipbconnect"

// RemovalClient returns a client of the service for needs, removals and moves between volumes, with a user's rights.
func (s *Server) RemovalClient(u User) apipbconnect.RemovalServiceClient {
	return apipbconnect.NewRemovalServiceClient(s.TransportOf(u), "http://clusterd")
}

// NeedsPath returns the page that shows what needs an object, and what it needs.
func NeedsPath(kind, name string) string { return "/needs?kind=" + kind + "&name=" + Escape(name) }
