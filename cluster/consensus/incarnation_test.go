package consensus

import (
	"net"
	"testing"

	"go.uber.org/zap"
	"google.golang.org/protobuf/proto"

	"go.etcd.io/raft/v3/raftpb"

	"quorate/cluster/consensus/consensuspb"
)

// TestNothingOfAnotherIncarnationIsDelivered checks that nodes of an earlier incarnation are refused, and
// learn that they are superseded whichever side sends first.
func TestNothingOfAnotherIncarnationIsDelivered(t *testing.T) {
	msg, _ := proto.Marshal(message(2, 1))
	for _, c := range []struct {
		own, theirs     uint64
		delivered, told bool
	}{{1, 1, true, false}, {1, 0, false, false}, {0, 1, false, true}} {
		delivered, told := false, false
		tr := NewTransport(TransportOptions{
			Self: 1, Incarnation: c.own, Log: zap.NewNop(), Deliver: func(*raftpb.Message, uint64) { delivered = true },
			Superseded: func(by uint64) { told = by == c.theirs },
		})
		a, b := net.Pipe()
		go func() {
			_, _ = b.Write(encodeFrame(&consensuspb.Frame{From: 2, Message: msg, Incarnation: c.theirs}))
			b.Close()
		}()
		_ = tr.Serve(a, 2)
		if delivered != c.delivered || told != c.told {
			t.Errorf("own incarnation %d, peer's %d: delivered = %v, reported = %v; want %v, %v",
				c.own, c.theirs, delivered, told, c.delivered, c.told)
		}
		if f := tr.frame(); f.Incarnation != c.own {
			t.Errorf("incarnation of an outgoing frame = %d, want %d", f.Incarnation, c.own)
		}
		tr.Close()
	}
}
