package mount

import (
	"encoding/binary"
	"os"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hanwen/go-fuse/v2/fuse"
)

// TestInterruptOfAStartedTransferIsNotRepeatedAtOnce guards against a loop with the kernel that takes a CPU while a VM is held.
func TestInterruptOfAStartedTransferIsNotRepeatedAtOnce(t *testing.T) {
	kernel, dev, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	defer kernel.Close()
	defer dev.Close()
	s := &server{protocol: fuse.NewProtocolServer(fuse.NewDefaultRawFileSystem(), &fuse.MountOptions{}), dev: int(dev.Fd())}
	request := make([]byte, 48) // a fuse_in_header and a fuse_interrupt_in
	binary.NativeEndian.PutUint32(request, uint32(len(request)))
	binary.NativeEndian.PutUint32(request[inOpcode:], opInterrupt)
	binary.NativeEndian.PutUint64(request[40:], 2)
	synctest.Test(t, func(t *testing.T) {
		began := time.Now()
		if err := s.handleRequest(request, true); err != nil || time.Since(began) < interruptPause {
			t.Fatalf("handleRequest = %v after %v, want nil after %v", err, time.Since(began), interruptPause)
		}
	})
	response := make([]byte, outHeader)
	if _, err := kernel.Read(response); err != nil || fuse.Status(-binary.NativeEndian.Uint32(response[outError:])) != fuse.EAGAIN {
		t.Errorf("the response is %x (%v), want EAGAIN", response, err)
	}
}
