package agent

import (
	"context"
	"net"
	"testing"
	"testing/synctest"
	"time"

	"quorate/internal/message"
	"quorate/migration"
	"quorate/migration/migrationpb"
)

// onBridgeWithSTP is a process on a bridge with the default forward delay.
type onBridgeWithSTP struct{ QEMU }

func (onBridgeWithSTP) BlockedNetwork() (message.Text, error)   { return message.Text{}, nil }
func (onBridgeWithSTP) ForwardingDelay() (time.Duration, error) { return 30 * time.Second, nil }

func TestSourceWaitsForSTPOnlyIfTargetDoesNot(t *testing.T) {
	older := &migrationpb.ToSource{Body: &migrationpb.ToSource_Ready{Ready: &migrationpb.Ready{}}}
	for want, ready := range map[time.Duration]*migrationpb.ToSource{30 * time.Second: older, 0: sayReady(migration.Carriage{})} {
		synctest.Test(t, func(t *testing.T) {
			here, there := net.Pipe()
			s, err := NewSource(SourceConfig{
				ID: "1", Offer: &migrationpb.Offer{}, Machine: onBridgeWithSTP{},
				Dial:   func(context.Context) (net.Conn, error) { return here, nil },
				Switch: func(context.Context) (migration.Answer, error) { return migration.AnswerRefused, nil },
			})
			if err != nil {
				t.Fatal(err)
			}
			s.wg.Go(func() { s.connect(t.Context()) })
			if err := readFrame(there, silence, &migrationpb.Hello{}); err != nil {
				t.Fatal(err)
			}
			if err := writeFrame(there, ready); err != nil {
				t.Fatal(err)
			}
			there.Close()
			s.wg.Wait()
			began := time.Now()
			s.await(t.Context())
			if got := time.Since(began); got != want {
				t.Errorf("after %v the source waited %v, want %v", ready, got, want)
			}
		})
	}
}
