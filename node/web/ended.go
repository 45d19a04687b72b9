package web

import (
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"io/fs"
	"maps"
	"os"
	"strings"
	"sync"
	"time"

	"quorate/host/files/durable"
)

// endedFile is the file in the node's state directory that lists the ended sessions, so that they stay
// invalid after a restart.
const endedFile = "console-ended.json"

// allOf returns the key that stands for all current sessions of a user. It cannot collide with a session
// token, which has no colon.
func allOf(user string) string { return "user:" + strings.ToLower(user) }

// ended holds the sessions that users ended before they expired.
type ended struct {
	mu   sync.Mutex
	path string           // if empty, the sessions are not persisted
	all  map[string]int64 // original expiry as Unix time, by session hash
}

// hashOf hashes a session token, to keep it out of the file: a node that has not yet learned of the session's
// end would accept the token.
func hashOf(session string) string {
	sum := sha256.Sum256([]byte(session))
	return hex.EncodeToString(sum[:])
}

func (e *ended) load(path string) error {
	e.path = path
	text, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	return json.Unmarshal(text, &e.all)
}

// add ends a session, or all sessions of a user (see allOf). The session is ended even if it cannot be
// persisted.
func (e *ended) add(session string, until time.Time) error {
	now := time.Now()
	if !until.After(now) {
		return nil // already expired
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	maps.DeleteFunc(e.all, func(_ string, until int64) bool { return now.Unix() > until })
	if e.all == nil {
		e.all = map[string]int64{}
	}
	hash := hashOf(session)
	e.all[hash] = max(e.all[hash], until.Unix())
	if e.path == "" {
		return nil
	}
	text, err := json.Marshal(e.all)
	if err != nil {
		return err
	}
	return durable.Write(e.path, text, 0o600)
}

// has reports whether a session was ended. id is the hash of its token.
func (e *ended) has(id string, s session) bool {
	all := e.allUntil(s.User)
	e.mu.Lock()
	defer e.mu.Unlock()
	return s.Ends <= max(e.all[id], all)
}

// allUntil returns the Unix time up to whose expiry all sessions of a user were ended, or 0.
func (e *ended) allUntil(user string) int64 {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.all[hashOf(allOf(user))]
}
