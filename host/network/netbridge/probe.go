package netbridge

import (
	"bytes"
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"maps"
	"os"
	"slices"
	"sync"
	"time"
	"unicode/utf8"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"quorate/internal/input/quantity"
)

const (
	// MaxProbeVLANs limits the VLANs of one probe, and so its rate of broadcasts.
	MaxProbeVLANs = 256
	// maxProbeName limits the session and the node's name in a probe, in bytes.
	maxProbeName = 255
	// probeRounds is how often each frame is sent, because nodes do not begin at the same moment.
	probeRounds = 8
	// probeEtherType is "Local Experimental EtherType 1" of IEEE Std 802-2014, 9.2.3.
	probeEtherType = 0x88b5
	probeMagic     = "quorate-vlan-probe"
	// minFrame is the minimum size of a tagged Ethernet frame without its checksum.
	minFrame     = 64
	etherHeader  = 14
	vlanIDMask   = 0xfff
	maxFrameRead = 1024
)

// Probe describes one node's part of a VLAN test. All nodes must run their parts at the same time.
type Probe struct {
	// Session identifies the test; frames of other sessions are ignored.
	Session string
	// Node is this node's name.
	Node     string
	Bridge   string
	VLANs    []uint32
	Duration time.Duration
}

// Sender is the origin of a probe frame.
type Sender struct{ Node, Interface string }

// Interface is the result of a probe on one interface that is cabled to a switch.
type Interface struct {
	Name string
	// Uplink is the bridge's port: the interface itself, or the bond of which it is a member.
	Uplink string
	// Err is why the interface could not be tested.
	Err error
	// Received lists, by sender, the VLANs whose frames arrived as the bridge expects them.
	Received map[Sender][]uint32
	// Mistagged lists the VLANs whose frames arrived without their tag, or in another VLAN.
	Mistagged []uint32
	// Diverted maps VLANs to the node's VLAN interfaces on the uplink. The kernel passes frames to such an
	// interface instead of the bridge (Linux, __netif_receive_skb_core: vlan_do_receive precedes rx_handler).
	Diverted map[uint32]string
}

// Validate returns an error if the probe is not within the limits.
func (p Probe) Validate() error {
	switch {
	case p.Session == "" || p.Node == "" || max(len(p.Session), len(p.Node)) > maxProbeName:
		return fmt.Errorf("the session and the node's name must have 1 to %d bytes", maxProbeName)
	case len(p.VLANs) == 0 || len(p.VLANs) > MaxProbeVLANs:
		return fmt.Errorf("%d VLANs: probe 1 to %d at once", len(p.VLANs), MaxProbeVLANs)
	case slices.Min(p.VLANs) < 1 || slices.Max(p.VLANs) > quantity.MaxVLAN:
		return fmt.Errorf("VLANs are numbered from 1 to %d", quantity.MaxVLAN)
	case p.Duration < time.Second || p.Duration > 20*time.Second:
		return fmt.Errorf("a probe lasts 1 to 20 s, not %v", p.Duration)
	}
	return nil
}

// Run broadcasts a frame in each VLAN from every interface below the bridge's uplinks, and reports the frames
// that arrive there. It bypasses the bridge and bonds, so it also tests a bond's standby member, and it changes
// no configuration. A bridge without uplinks is tested through its veths, as a node in a container has.
func (p Probe) Run(ctx context.Context) ([]*Interface, error) {
	if err := p.Validate(); err != nil {
		return nil, err
	}
	h, err := readHost(&netlink.Handle{})
	if err != nil {
		return nil, err
	}
	bridge := h.link(p.Bridge)
	if bridge == nil || bridge.Type() != "bridge" {
		return nil, fmt.Errorf("there is no bridge %q", p.Bridge)
	}
	uplinks := h.uplinks(bridge)
	if len(uplinks) == 0 {
		uplinks = slices.DeleteFunc(h.ports(bridge), func(l netlink.Link) bool { return l.Type() != "veth" })
	}
	ctx, cancel := context.WithTimeout(ctx, p.Duration)
	defer cancel()
	var results []*Interface
	var wg sync.WaitGroup
	for _, uplink := range uplinks {
		members := h.ports(uplink)
		if len(members) == 0 {
			members = []netlink.Link{uplink}
		}
		for _, link := range members {
			result := &Interface{Name: link.Attrs().Name, Uplink: uplink.Attrs().Name, Diverted: h.vlanInterfaces(uplink)}
			results = append(results, result)
			socket, err := openPacketSocket(link)
			result.Err = err
			if err != nil {
				continue
			}
			prober := &prober{Probe: p, socket: socket, result: result, uplinkVLANs: h.vlans[uplink.Attrs().Index]}
			wg.Go(func() { prober.run(ctx) })
		}
	}
	wg.Wait()
	return results, nil
}

// RunOn is like Run on a single NIC, whatever is on top of it. VLAN 0 stands for untagged frames. Each frame carries at least size bytes.
func (p Probe) RunOn(ctx context.Context, nic netlink.Link, size int) *Interface {
	ctx, cancel := context.WithTimeout(ctx, p.Duration)
	defer cancel()
	socket, err := openPacketSocket(nic)
	result := &Interface{Name: nic.Attrs().Name, Err: err}
	if err == nil {
		(&prober{Probe: p, socket: socket, result: result, uplinkVLANs: portVLANs{0: {untagged: true}}, size: size}).run(ctx)
	}
	return result
}

// vlanInterfaces returns the names of the VLAN interfaces on a link, by VLAN.
func (h *host) vlanInterfaces(parent netlink.Link) map[uint32]string {
	out := map[uint32]string{}
	for _, l := range h.links {
		if v, ok := l.(*netlink.Vlan); ok && v.ParentIndex == parent.Attrs().Index {
			out[uint32(v.VlanId)] = v.Name
		}
	}
	return out
}

// probeFilter is a classic BPF program that accepts only probe frames. The kernel has moved the VLAN tag
// out of a received frame before the filter runs.
var probeFilter = []unix.SockFilter{
	{Code: unix.BPF_LD | unix.BPF_H | unix.BPF_ABS, K: etherHeader - 2},
	{Code: unix.BPF_JMP | unix.BPF_JEQ | unix.BPF_K, K: probeEtherType, Jf: 1},
	{Code: unix.BPF_RET | unix.BPF_K, K: maxFrameRead},
	{Code: unix.BPF_RET | unix.BPF_K},
}

// openPacketSocket opens a socket that sees a link's frames before a bond or bridge does (packet(7)). The link
// is promiscuous until the socket is closed, so that the NIC does not drop VLANs that no guest uses yet.
func openPacketSocket(link netlink.Link) (*os.File, error) {
	if link.Attrs().RawFlags&unix.IFF_LOWER_UP == 0 {
		return nil, errors.New("the interface has no link")
	}
	fd, err := unix.Socket(unix.AF_PACKET, unix.SOCK_RAW|unix.SOCK_CLOEXEC|unix.SOCK_NONBLOCK, 0)
	if err != nil {
		return nil, fmt.Errorf("open a packet socket: %w", err)
	}
	const receiveBuffer = 4 << 20
	_ = unix.SetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_RCVBUFFORCE, receiveBuffer) // the default suffices for few VLANs
	index := link.Attrs().Index
	filter := unix.SockFprog{Len: uint16(len(probeFilter)), Filter: &probeFilter[0]}
	promiscuous := unix.PacketMreq{Ifindex: int32(index), Type: unix.PACKET_MR_PROMISC}
	allProtocols := binary.NativeEndian.Uint16(binary.BigEndian.AppendUint16(nil, unix.ETH_P_ALL))
	if err := errors.Join(
		unix.SetsockoptSockFprog(fd, unix.SOL_SOCKET, unix.SO_ATTACH_FILTER, &filter),
		unix.SetsockoptInt(fd, unix.SOL_PACKET, unix.PACKET_AUXDATA, 1),
		unix.SetsockoptPacketMreq(fd, unix.SOL_PACKET, unix.PACKET_ADD_MEMBERSHIP, &promiscuous),
		unix.Bind(fd, &unix.SockaddrLinklayer{Protocol: allProtocols, Ifindex: index}),
	); err != nil {
		return nil, fmt.Errorf("configure a packet socket: %w", errors.Join(err, unix.Close(fd)))
	}
	return os.NewFile(uintptr(fd), link.Attrs().Name), nil
}

// prober runs a probe on one interface.
type prober struct {
	Probe
	socket      *os.File
	uplinkVLANs portVLANs
	result      *Interface
	size        int // of the payload, in bytes
}

func (p *prober) run(ctx context.Context) {
	defer p.socket.Close()
	defer context.AfterFunc(ctx, func() { _ = p.socket.SetDeadline(time.Now()) })()
	sent := make(chan error, 1)
	go func() { sent <- p.send(ctx) }()
	p.result.Err = errors.Join(p.receive(), <-sent)
}

func (p *prober) send(ctx context.Context) error {
	ticker := time.NewTicker(p.Duration / probeRounds)
	defer ticker.Stop()
	source := highAddress()
	for {
		for _, id := range p.VLANs {
			frame := slices.Concat(bytes.Repeat([]byte{0xff}, len(source)), source)
			if !p.uplinkVLANs[id].untagged {
				frame = binary.BigEndian.AppendUint16(binary.BigEndian.AppendUint16(frame, unix.ETH_P_8021Q), uint16(id))
			}
			frame = binary.BigEndian.AppendUint16(frame, probeEtherType)
			length := max(minFrame, len(frame)+p.size)
			frame = append(frame, payload{p.Session, Sender{p.Node, p.result.Name}, id}.encode()...)
			frame = append(frame, make([]byte, max(0, length-len(frame)))...)
			// ENOBUFS is a frame that was dropped; the next round repeats it.
			if _, err := p.socket.Write(frame); err != nil && !errors.Is(err, unix.ENOBUFS) && ctx.Err() == nil {
				return err
			}
		}
		select {
		case <-ctx.Done():
			return nil
		case <-ticker.C:
		}
	}
}

// maxSenders limits the memory that frames from the network can occupy.
const maxSenders = 1024

// receive records probe frames until the socket's deadline.
func (p *prober) receive() error {
	received, mistagged := map[Sender]map[uint32]bool{}, map[uint32]bool{}
	self := Sender{p.Node, p.result.Name}
	for {
		frame, tag, err := readFrame(p.socket)
		if errors.Is(err, os.ErrDeadlineExceeded) {
			break
		}
		if err != nil {
			return err
		}
		got, ok := decodePayload(frame)
		switch {
		case !ok || got.session != p.Session || got.sender == self || !slices.Contains(p.VLANs, got.vlan):
		case tag != got.vlan && (tag != 0 || !p.uplinkVLANs[got.vlan].pvid):
			mistagged[got.vlan] = true
		case received[got.sender] != nil:
			received[got.sender][got.vlan] = true
		case len(received) < maxSenders:
			received[got.sender] = map[uint32]bool{got.vlan: true}
		}
	}
	p.result.Received, p.result.Mistagged = map[Sender][]uint32{}, slices.Sorted(maps.Keys(mistagged))
	for sender, ids := range received {
		p.result.Received[sender] = slices.Sorted(maps.Keys(ids))
	}
	return nil
}

// readFrame returns the payload of the next frame and its VLAN tag, or 0. The payload of an outgoing frame is empty.
func readFrame(socket *os.File) (data []byte, tag uint32, err error) {
	conn, err := socket.SyscallConn()
	if err != nil {
		return nil, 0, err
	}
	var auxdata unix.TpacketAuxdata
	frame, control := make([]byte, maxFrameRead), make([]byte, unix.CmsgSpace(binary.Size(auxdata)))
	var n, controlLen int
	var from unix.Sockaddr
	if waitErr := conn.Read(func(fd uintptr) bool {
		n, controlLen, _, from, err = unix.Recvmsg(int(fd), frame, control, 0)
		return !errors.Is(err, unix.EAGAIN)
	}); waitErr != nil || err != nil {
		return nil, 0, cmp.Or(waitErr, err)
	}
	if link, ok := from.(*unix.SockaddrLinklayer); !ok || link.Pkttype == unix.PACKET_OUTGOING || n < etherHeader {
		return nil, 0, nil
	}
	_, message, _, err := unix.ParseOneSocketControlMessage(control[:controlLen])
	if err == nil {
		_, err = binary.Decode(message, binary.NativeEndian, &auxdata)
	}
	if auxdata.Status&unix.TP_STATUS_VLAN_VALID != 0 {
		tag = uint32(auxdata.Vlan_tci & vlanIDMask)
	}
	return frame[etherHeader:n], tag, err
}

// payload is the content of a probe frame: probeMagic, the VLAN in two bytes, and three strings, each
// preceded by its length in one byte.
type payload struct {
	session string
	sender  Sender
	vlan    uint32
}

func (p payload) encode() []byte {
	out := binary.BigEndian.AppendUint16([]byte(probeMagic), uint16(p.vlan))
	for _, s := range []string{p.session, p.sender.Node, p.sender.Interface} {
		out = append(append(out, byte(len(s))), s...)
	}
	return out
}

func decodePayload(data []byte) (p payload, ok bool) {
	data, ok = bytes.CutPrefix(data, []byte(probeMagic))
	if !ok || len(data) < 2 {
		return payload{}, false
	}
	p.vlan, data = uint32(binary.BigEndian.Uint16(data)), data[2:]
	for _, s := range []*string{&p.session, &p.sender.Node, &p.sender.Interface} {
		if len(data) == 0 || len(data) <= int(data[0]) {
			return payload{}, false
		}
		end := 1 + int(data[0])
		*s, data = string(data[1:end]), data[end:]
	}
	return p, utf8.ValidString(p.sender.Node) && utf8.ValidString(p.sender.Interface)
}
