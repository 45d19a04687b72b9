package bounded

import (
	"fmt"
	"testing"
	"time"
)

func TestAttempts(t *testing.T) {
	a := NewAttempts(3, 10*time.Second)
	now := time.Unix(1000, 0)
	const stranger, other = "10.0.0.1:1000", "10.0.0.2:1000"
	for i := range 3 {
		if w := a.Wait(stranger, now); w != 0 {
			t.Fatalf("Wait before attempt %d = %v, want 0", i+1, w)
		}
		a.Count(stranger, now)
	}
	if w := a.Wait("10.0.0.1:2000", now); w != 10*time.Second {
		t.Errorf("Wait after three attempts = %v, want 10s", w)
	}
	if w := a.Wait(other, now); w != 0 {
		t.Errorf("Wait for another address = %v, want 0", w)
	}
	now = now.Add(10 * time.Second)
	if w := a.Wait(stranger, now); w != 0 {
		t.Errorf("Wait after the interval = %v, want 0", w)
	}
	a.Count(stranger, now)
	if w := a.Wait(stranger, now); w != 10*time.Second {
		t.Errorf("Wait after one more attempt = %v, want 10s", w)
	}
}

func TestAttemptsOfManySources(t *testing.T) {
	a := NewAttempts(1, time.Second)
	now := time.Unix(1000, 0)
	for i := range 2 * maxSources {
		a.Count(fmt.Sprintf("10.0.%d.%d:1", i/256, i%256), now.Add(time.Duration(i)))
	}
	if len(a.spent) != maxSources {
		t.Errorf("%d sources are remembered, want %d", len(a.spent), maxSources)
	}
}
