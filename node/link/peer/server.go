package peer

// Protocols on the shared TLS port, distinguished by ALPN (RFC 7301).
const (
	ALPNRaft    = "quorate-raft"
	ALPNMigrate = "quorate-migration"
	ALPNEnroll  = "quorate-enroll"
	ALPNLogin   = "quorate-login"
	ALPNHTTP2   = "h2"
	ALPNHTTP1   = "http/1.1"
)
