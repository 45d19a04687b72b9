package holder

import (
	"context"
	"errors"
	"testing"
)

func TestHolderStaysIfItsSuccessorDoesNotStart(t *testing.T) {
	dir := t.TempDir()
	l, err := listen(dir)
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	ctx, cancel := context.WithCancel(t.Context())
	for name, start := range map[string]func() error{
		"cannot be executed": func() error { return errors.New("exec format error") },
		"never listens":      func() error { cancel(); return nil },
	} {
		if _, err := StartSuccessor(ctx, dir, start); err == nil {
			t.Errorf("a successor that %s was accepted", name)
		}
		c, err := Dial(dir)
		if err != nil {
			t.Fatalf("after a successor that %s, the holder cannot be reached: %v", name, err)
		}
		c.Close()
	}
}
