package console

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

	"quorate/internal/durable"
)

// endedFile is in the folder of the node's state. It has the sessions that were ended, so that a restart does
// not let them count again.
const endedFile = "console-ended.json"

// allOf stands for all sessions that a user has now. No text of a session has a colon.
func allOf(user string) string { return "user:" + strings.ToLower(user) }

// ended are the sessions that people ended before their time.
type ended struct {
	mu   sync.Mutex
	path string           // empty: they are not stored
	all  map[string]int64 // until when they would have lasted, as Unix time, by their hashes
}

// hashOf keeps a session out of the file: a node that has not heard of its end yet would accept it.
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

// add ends a session, or allOf a user. It is ended even if that cannot be stored.
func (e *ended) add(session string, until time.Time) error {
	now := time.Now()
	if !until.After(now) || until.After(now.Add(sessionTime+time.Minute)) {
		return nil // it is over, or no session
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

func (e *ended) has(text string, s session) bool {
	e.mu.Lock()
	defer e.mu.Unlock()
	return s.Ends <= max(e.all[hashOf(text)], e.all[hashOf(allOf(s.User))])
}

// firstFree lets a new session end so much later that it is not taken for one that was ended in the same second.
func (e *ended) firstFree(secret []byte, s session) session {
	for e.has(sign(secret, s), s) {
		s.Ends++
	}
	return s
}
