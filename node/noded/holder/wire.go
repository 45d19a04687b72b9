package holder

import (
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"syscall"
	"time"
)

// SocketName is the socket's name below the run directory.
const SocketName = "holder.sock"

// maxMessage is the maximum size of a message, in bytes.
const maxMessage = 64 << 10

// Types of messages.
const (
	opPut   = "put"   // store a mount; its descriptor is attached
	opDrop  = "drop"  // close a mount
	opList  = "list"  // list all mounts and the lease
	opGet   = "get"   // return a mount; its descriptor is attached
	opLease = "lease" // set when the lease ends
)

// message is a request or a response. The socket preserves message boundaries.
type message struct {
	Op    string        `json:"op,omitempty"`
	Name  string        `json:"name,omitempty"`
	Init  []byte        `json:"init,omitempty"`
	Meta  []byte        `json:"meta,omitempty"`
	Until time.Duration `json:"until,omitempty"`
	Run   time.Duration `json:"run,omitempty"`
	Froze bool          `json:"froze,omitempty"`
	Names []string      `json:"names,omitempty"`
	Error string        `json:"error,omitempty"`
}

// Lease has the ends of a node's leases, on its clock.
type Lease struct {
	// Until is when the lease from the leader ends, or 0 if it was given back.
	Until time.Duration
	// Run is until when leases from the volumes let the VMs run after that.
	Run time.Duration
}

// Mount is the holder's record of one mount.
type Mount struct {
	Name string
	// Dev is the mount's /dev/fuse descriptor.
	Dev *os.File
	// Init is the kernel's FUSE_INIT message. Meta is the state that the next noded needs.
	Init, Meta []byte
}

func socketPath(dir string) string { return filepath.Join(dir, SocketName) }

// send sends one message, with a descriptor if f is not nil.
func send(c *net.UnixConn, m message, f *os.File) error {
	b, err := json.Marshal(m)
	if err != nil {
		return err
	}
	if len(b) > maxMessage {
		return fmt.Errorf("the message to the holder has %d bytes; at most %d are allowed", len(b), maxMessage)
	}
	var oob []byte
	if f != nil {
		oob = syscall.UnixRights(int(f.Fd()))
	}
	_, _, err = c.WriteMsgUnix(b, oob, nil)
	return err
}

// receive reads one message, with its descriptor if it has one.
func receive(c *net.UnixConn) (message, *os.File, error) {
	b, oob := make([]byte, maxMessage), make([]byte, syscall.CmsgSpace(4))
	n, on, flags, _, err := c.ReadMsgUnix(b, oob)
	if err != nil {
		return message{}, nil, err
	}
	if n == 0 {
		return message{}, nil, net.ErrClosed
	}
	f, err := descriptor(oob[:on])
	if err != nil || flags&syscall.MSG_TRUNC != 0 {
		return message{}, nil, errors.Join(errors.New("the message is truncated"), err)
	}
	var m message
	if err := json.Unmarshal(b[:n], &m); err != nil {
		if f != nil {
			_ = f.Close()
		}
		return message{}, nil, err
	}
	return m, f, nil
}

// descriptor returns the first descriptor of a control message.
func descriptor(oob []byte) (*os.File, error) {
	if len(oob) == 0 {
		return nil, nil
	}
	msgs, err := syscall.ParseSocketControlMessage(oob)
	if err != nil {
		return nil, err
	}
	if len(msgs) == 0 {
		return nil, nil
	}
	fds, err := syscall.ParseUnixRights(&msgs[0])
	if err != nil || len(fds) == 0 {
		return nil, err
	}
	syscall.CloseOnExec(fds[0])
	return os.NewFile(uintptr(fds[0]), "/dev/fuse"), nil
}
