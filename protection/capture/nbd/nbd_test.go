package nbd_test

import (
	"bytes"
	"errors"
	"io"
	"net"
	"slices"
	"testing"
	"time"

	"quorate/protection/capture/nbd"
)

// script is a fake server that replays a fixed response.
type script struct {
	net.Conn
	io.Reader
}

func (s script) Read(b []byte) (int, error) { return s.Reader.Read(b) }
func (script) Write(b []byte) (int, error)  { return len(b), nil }
func (script) Close() error                 { return nil }
func (script) SetDeadline(time.Time) error  { return nil }

const (
	reply     = "\x00\x03\xe8\x89\x04\x55\x65\xa9\x00\x00\x00"
	ack       = "\x00\x00\x00\x01\x00\x00\x00\x00"
	handshake = "NBDMAGICIHAVEOPT\x00\x03" + reply + "\x08" + ack +
		reply + "\x0a\x00\x00\x00\x04\x00\x00\x00\x13\x00\x00\x00\x00base:allocation" + reply + "\x0a" + ack +
		reply + "\x07\x00\x00\x00\x03\x00\x00\x00\x0c\x00\x00\x00\x00\x00\x00\x00\x00\x00\x08\x00\x01" + reply + "\x07" + ack
	last  = "\x66\x8e\x33\xef\x00\x01"
	seven = "\x00\x00\x00\x00\x00\x00\x00"
	// The responses to two reads of four bytes, and to a block status request for both.
	first  = last + "\x00\x01" + seven + "\x00\x00\x00\x00\x0c" + seven + "\x00data"
	second = last + "\x00\x02" + seven + "\x01\x00\x00\x00\x0c" + seven + "\x04\x00\x00\x00\x04"
	status = last + "\x00\x05" + seven + "\x02\x00\x00\x00\x14\x00\x00\x00\x00" + seven + "\x00\xff\xff\xff\xff\x00\x00\x00\x03"
)

func talk(t *testing.T, said string) (read []byte, end int64, err error) {
	c, err := nbd.Open(t.Context(), script{Reader: bytes.NewReader([]byte(said))}, "disk", nbd.Allocation)
	read = []byte("????????")
	if err == nil {
		err = c.Read(t.Context(), read, 0, 4)
	}
	if err == nil {
		end, err = c.Status(t.Context(), 0, 8, func(offset, length int64, _ uint32) {
			if offset < 0 || length <= 0 || offset+length > 8 {
				t.Errorf("Status reported %d bytes at %d, want a nonempty range within the first 8 bytes", length, offset)
			}
		})
	}
	return read, end, err
}

func TestAnswersInAnyOrder(t *testing.T) {
	if read, end, err := talk(t, handshake+second+first+status); err != nil || !slices.Equal(read, []byte("data\x00\x00\x00\x00")) ||
		end != 8 {
		t.Errorf("exchange = %q, end %d, %v, want \"data\" with four zeros and end 8", read, end, err)
	}
}

func TestReadWithoutAllDataFails(t *testing.T) {
	for _, answers := range []string{first + first, first + last + "\x00\x00" + seven + "\x01\x00\x00\x00\x00"} {
		if _, _, err := talk(t, handshake+answers+status); !errors.Is(err, nbd.ErrProtocol) {
			t.Errorf("read with replies %q = %v, want ErrProtocol", answers, err)
		}
	}
}

func FuzzServer(f *testing.F) {
	f.Add(handshake + second + first + status)
	f.Add(handshake + first + last + "\x80\x01" + seven + "\x01\x00\x00\x00\x06\x00\x00\x00\x05\xff\xff")
	f.Fuzz(func(t *testing.T, said string) {
		if _, end, err := talk(t, said); err == nil && (end <= 0 || end > 8) {
			t.Errorf("Status returned the end %d, want 1 to 8", end)
		}
	})
}
