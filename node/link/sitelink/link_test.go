package sitelink

import (
	"bytes"
	"context"
	"crypto/tls"
	"errors"
	"io"
	"math/rand/v2"
	"net"
	"reflect"
	"strings"
	"testing"
	"time"

	"pgregory.net/rapid"

	pb "quorate/cluster/clusterpb"
	"quorate/node/link/sitelink/sitepb"
	"quorate/protection"
)

// memoryDisk is a snapshot with one disk.
type memoryDisk struct {
	data    []byte
	extents []protection.Extent
	changed bool
}

func (d memoryDisk) Name() string                      { return "disk" }
func (d memoryDisk) Size() int64                       { return int64(len(d.data)) }
func (d memoryDisk) Moment() protection.Moment         { return protection.Moment{Time: time.UnixMilli(7)} }
func (d memoryDisk) Disks() []protection.Disk          { return []protection.Disk{d} }
func (d memoryDisk) Close(context.Context, bool) error { return nil }
func (d memoryDisk) Extents(context.Context) ([]protection.Extent, bool, error) {
	return d.extents, d.changed, nil
}

func (d memoryDisk) Read(_ context.Context, b []byte, offset int64) error {
	copy(b, d.data[offset:])
	return nil
}

// listen serves connections as a peer with a key, and returns the peer as the other side has it.
func listen(t testing.TB, serve func(*Conn)) *pb.Peer {
	theirs, ours := NewKey(), NewKey()
	conf, err := TLS(&pb.Peer{OwnKey: theirs, Key: Public(ours)})
	if err != nil {
		t.Fatal(err)
	}
	l, err := tls.Listen("tcp", "127.0.0.1:0", conf)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = l.Close() })
	go func() {
		for conn, err := l.Accept(); err == nil; conn, err = l.Accept() {
			c := NewConn(t.Context(), conn)
			if c.Read(&sitepb.Request{}, stall) == nil {
				serve(c)
			}
			c.Close()
		}
	}()
	return &pb.Peer{Name: "b", Id: "pair", OwnKey: ours, Key: Public(theirs), Addresses: []string{l.Addr().String()}}
}

// receive reads a point over the disk that the receiver had.
func receive(ctx context.Context, c *Conn, had []byte) ([]byte, error) {
	in := Receiving{c, func(string) io.ReaderAt { return bytes.NewReader(had) }}
	s, err := in.Source(ctx, protection.Base{})
	if err != nil {
		return nil, err
	}
	defer s.Close(ctx, true) //nolint:errcheck // it never fails
	var out []byte
	for _, d := range s.Disks() {
		if d.Size() > 64<<20 {
			return nil, errors.New("too large for this test")
		}
		extents, changed, _ := d.Extents(ctx)
		out = make([]byte, d.Size())
		if changed {
			copy(out, had)
		}
		for _, e := range extents {
			if err := d.Read(ctx, out[e.Offset:e.End()], e.Offset); err != nil {
				return nil, err
			}
		}
	}
	return out, in.Committed()
}

// TestDiskArrivesIntact checks that a disk arrives intact, incrementally or by checksum comparison, and that
// only differing blocks are sent.
func TestDiskArrivesIntact(t *testing.T) {
	rapid.Check(t, func(r *rapid.T) {
		random := rand.NewChaCha8([32]byte{rapid.Byte().Draw(r, "seed")})
		had := make([]byte, rapid.IntRange(1, 5000).Draw(r, "sectors")*512)
		_, _ = random.Read(had)
		d := memoryDisk{data: bytes.Clone(had), changed: rapid.Bool().Draw(r, "changed")}
		writes := 0
		for at := int64(0); ; writes++ {
			if at += rapid.Int64Range(1, 900_000).Draw(r, "gap"); at >= d.Size() {
				break
			}
			d.data[at]++
			d.extents = append(d.extents, protection.Extent{Offset: at, Length: 1})
		}
		if !d.changed {
			d.extents = []protection.Extent{{Length: d.Size()}}
		}
		arrived := make(chan []byte, 1)
		peer := listen(t, func(c *Conn) {
			data, _ := receive(t.Context(), c, had)
			arrived <- data
			_ = c.Write(&sitepb.Answer{})
		})
		s := Sending{
			Peer: peer, Offer: &sitepb.Offer{}, Confirm: func(context.Context) error { return nil }, Progress: func(protection.Progress) {},
		}
		point, err := s.Send(t.Context(), func(context.Context, protection.Base) (protection.Snapshot, error) { return d, nil })
		if err != nil || !bytes.Equal(<-arrived, d.data) || point.Stored > int64(writes)*blockSize+1000 {
			r.Fatalf("%d writes: %v, %v", writes, point, err)
		}
	})
}

// At this rate the chunk that exceeds the limiter's burst would wait for days.
func TestTransferUnderALowLimitIsCancelled(t *testing.T) {
	result := make(chan error, 1)
	peer := listen(t, func(c *Conn) { _, err := receive(t.Context(), c, nil); result <- err })
	peer.Id, peer.Bandwidth = "slow", 1
	d := memoryDisk{data: make([]byte, maxMessage+chunkSize), extents: []protection.Extent{{Length: maxMessage + chunkSize}}}
	_, _ = rand.NewChaCha8([32]byte{}).Read(d.data)
	limiters.Delete(peer.Id)
	cancelled := errors.New("it was cancelled")
	ctx, cancel := context.WithCancelCause(t.Context())
	s := Sending{Peer: peer, Offer: &sitepb.Offer{}, Progress: func(protection.Progress) {}}
	go func() {
		for limiterOf(peer).Tokens() >= 0 && t.Context().Err() == nil { // until the sender waits for the limiter
			<-time.After(time.Millisecond)
		}
		cancel(cancelled)
	}()
	_, err := s.Send(ctx, func(context.Context, protection.Base) (protection.Snapshot, error) { return d, nil })
	if received := <-result; !errors.Is(err, cancelled) || received == nil {
		t.Errorf("the sender ended with %v and the receiver with %v, want the cancellation and an error", err, received)
	}
}

// TestPointThatIsNotConfirmedIsDiscarded checks that an unconfirmed restore point is discarded, because the
// VM may have run elsewhere while it was read.
func TestPointThatIsNotConfirmedIsDiscarded(t *testing.T) {
	result := make(chan error, 1)
	peer := listen(t, func(c *Conn) { _, err := receive(t.Context(), c, nil); result <- err })
	interrupted := errors.New("it was started")
	s := Sending{
		Peer: peer, Offer: &sitepb.Offer{}, Confirm: func(context.Context) error { return interrupted }, Progress: func(protection.Progress) {},
	}
	_, err := s.Send(t.Context(), func(context.Context, protection.Base) (protection.Snapshot, error) {
		return memoryDisk{data: []byte("x"), extents: []protection.Extent{{Length: 1}}}, nil
	})
	if received := <-result; !errors.Is(err, interrupted) || received == nil {
		t.Errorf("Send = %v, receiver's error = %v, want the interruption and an error", err, received)
	}
}

func TestOnlyTheEnrolledKeysConnect(t *testing.T) {
	peer := listen(t, func(c *Conn) { _ = c.Write(&sitepb.Answer{Name: "b"}) })
	closed, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil || closed.Close() != nil {
		t.Fatalf("opening and closing a listener failed: %v", err)
	}
	peer.Addresses = []string{closed.Addr().String(), peer.Addresses[0]}
	if a, err := Ask(t.Context(), peer, &sitepb.Request{}); err != nil || a.Name != "b" {
		t.Fatalf("Ask with the peer's first node down = %v, want a response from b", err)
	}
	for what, p := range map[string]*pb.Peer{
		"another client": {OwnKey: NewKey(), Key: peer.Key, Addresses: peer.Addresses},
		"another server": {OwnKey: peer.OwnKey, Key: Public(NewKey()), Addresses: peer.Addresses},
		"no key":         {Key: peer.Key, Addresses: peer.Addresses},
	} {
		if _, err := Ask(t.Context(), p, &sitepb.Request{}); err == nil {
			t.Errorf("Ask with %s succeeded, want an error", what)
		}
	}
}

func TestLinesAsPeopleCopyThem(t *testing.T) {
	rapid.Check(t, func(r *rapid.T) {
		want := Line{
			ID: "q7", Key: Public(NewKey()), Secret: rapid.SliceOfN(rapid.Byte(), SecretSize, SecretSize).Draw(r, "secret"),
			Addresses: []string{"192.0.2.1:7400", "[2001:db8::1]:17400"},
		}
		text := want.String()
		at := rapid.IntRange(0, len(text)).Draw(r, "break")
		if got, err := ParseLine("\ufeff" + text[:at] + "\r\n  " + text[at:] + "\n"); err != nil || !reflect.DeepEqual(got, want) {
			r.Fatalf("%v, %v", got, err)
		}
	})
	if got, err := Addresses([]string{" b.example.com", "2001:db8::1", "[::1]"}); err != nil ||
		strings.Join(got, " ") != "b.example.com:7400 [2001:db8::1]:7400 [::1]:7400" {
		t.Errorf("Addresses = %v, %v, want three addresses with port 7400", got, err)
	}
	for _, bad := range []string{"", "b:0", "b:70000", "a,b", "https://b", "b\x1b[2J"} {
		if _, err := Addresses([]string{bad}); err == nil {
			t.Errorf("Addresses accepted %q, want an error", bad)
		}
	}
}

func FuzzLine(f *testing.F) {
	f.Add(Line{ID: "q7", Key: make([]byte, 32), Secret: make([]byte, SecretSize), Addresses: []string{"b:1"}}.String())
	f.Fuzz(func(t *testing.T, text string) {
		if l, err := ParseLine(text); err == nil {
			if again, err := ParseLine(l.String()); err != nil || !reflect.DeepEqual(again, l) {
				t.Errorf("ParseLine(%q) = %v, but its round trip = %v, %v", text, l, again, err)
			}
		}
	})
}

// replay is a connection that replays recorded input.
type replay struct {
	net.Conn
	io.Reader
}

func (r replay) Read(b []byte) (int, error)     { return r.Reader.Read(b) }
func (replay) Write(b []byte) (int, error)      { return len(b), nil }
func (replay) SetReadDeadline(time.Time) error  { return nil }
func (replay) SetWriteDeadline(time.Time) error { return nil }
func (replay) Close() error                     { return nil }

// FuzzReceive checks that any input from a peer yields an error or a disk.
func FuzzReceive(f *testing.F) {
	f.Add([]byte("\x06\x32\x04\x10\x80\x80\x08\x04\x0a\x02\x00\x02\x02\x08\x03\x00"))
	f.Fuzz(func(t *testing.T, said []byte) {
		c := NewConn(t.Context(), replay{Reader: bytes.NewReader(said)})
		defer c.Close()
		_, _ = receive(t.Context(), c, make([]byte, 2*blockSize))
	})
}
