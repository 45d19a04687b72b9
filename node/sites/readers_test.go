package sites

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"quorate/protection/store"
)

func TestRemovalOfAReplicaWaitsForItsReaders(t *testing.T) {
	for reading, want := range map[time.Duration]error{readersTimeout / 2: nil, 2 * readersTimeout: store.ErrInUse} {
		synctest.Test(t, func(t *testing.T) {
			until := time.Now().Add(reading)
			err := afterReaders(t.Context(), func() error {
				if time.Now().Before(until) {
					return store.ErrInUse
				}
				return nil
			})
			if !errors.Is(err, want) {
				t.Errorf("removal beside a reader of %v = %v, want %v", reading, err, want)
			}
		})
	}
}
