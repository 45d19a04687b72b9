package block

import (
	"context"
	"encoding/binary"
	"errors"
	"sync/atomic"
	"testing"
	"time"

	"quorate/host/disk"
	"quorate/host/disk/scsi"
)

type fakeCounter struct{ atomic.Uint64 }

func (c *fakeCounter) read() (uint64, bool) { return c.Load(), true }
func (c *fakeCounter) close()               {}

// Access states as REPORT TARGET PORT GROUPS has them.
const optimized, nonOptimized, standby = 0, 1, 2

// array is a fake kernel with scsi_dh_alua in front of a LUN, which it reaches through sda and sdb. Each path is
// a nexus and a port group of its own.
type array struct {
	*hanging
	lun   *disk.Memory
	ports map[string]*port
	// beforeWrite is called once, when the kernel has the next write.
	beforeWrite atomic.Pointer[func()]
	keyReads    atomic.Int64
	// poweredOn is the generation of lun at which PRGENERATION is zero.
	poweredOn atomic.Uint32
}

type port struct {
	nexus    disk.LUN
	group    byte
	access   atomic.Int32
	failures fakeCounter
}

func newArray() *array {
	a := &array{hanging: newHanging(), lun: disk.NewMemory(1<<20, 512), ports: map[string]*port{}}
	for group, name := range []string{"sda", "sdb"} {
		a.ports[name] = &port{nexus: a.lun.Nexus(name), group: byte(group)}
	}
	return a
}

func (a *array) openLUN(t *testing.T) disk.LUN {
	t.Helper()
	lun, err := newDevice("dm-0", Options{Timeout: time.Second}, a, newQueue()).open(t.Context())
	must(t, err)
	t.Cleanup(func() { must(t, lun.Close()) })
	return lun
}

func (a *array) admitted(t *testing.T) *disk.Guard {
	t.Helper()
	g, err := disk.NewGuard(a.openLUN(t), disk.GuardOptions{
		Type: disk.WriteExclusiveRegistrantsOnly, Permit: func() error { return nil }, Paths: true,
	})
	must(t, err)
	must(t, g.Admit(t.Context(), 0xa))
	return g
}

func (a *array) portOf(fd int) *port {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.ports[a.names[fd]]
}

func (a *array) failures(fd int) counter { return &a.portOf(fd).failures }

func (a *array) command(fd int, cdb []byte, dir scsi.Direction, data []byte, limit time.Duration) (scsi.Result, error) {
	if cdb[0] == opWrite {
		if do := a.beforeWrite.Swap(nil); do != nil {
			(*do)()
		}
	}
	if r, err := a.hanging.command(fd, cdb, dir, data, limit); err != nil || r.Status != statusGood {
		return r, err
	}
	p := a.portOf(fd)
	for {
		response, err := a.execute(p, cdb, data)
		if err == nil {
			return scsi.Result{Moved: copy(data, response)}, nil
		}
		p.failures.Add(1)
		ua, isAttention := errors.AsType[*disk.AttentionError](err)
		sense, isSense := errors.AsType[*disk.SenseError](err)
		switch {
		case isAttention && ua.ASC == 0x29 && (ua.ASCQ == 0 || ua.ASCQ == 4): // alua_check_sense repeats the command
		case isAttention:
			return scsi.Result{Status: statusCheck, Key: 6, ASC: ua.ASC, ASCQ: ua.ASCQ}, nil
		case isSense:
			return scsi.Result{Status: statusCheck, Key: sense.Key, ASC: sense.ASC, ASCQ: sense.ASCQ}, nil
		case errors.Is(err, disk.ErrConflict):
			return scsi.Result{Status: statusConflict}, nil
		default:
			return scsi.Result{}, err
		}
	}
}

// execute is the target. It returns the data that a command transfers.
func (a *array) execute(p *port, cdb, data []byte) ([]byte, error) {
	ctx, order := context.Background(), binary.BigEndian
	switch op := cdb[0]; {
	case op == 0x12 && cdb[1] == 0: // INQUIRY, with implicit ALUA
		return []byte("\x00\x00\x06\x02\x1f\x10\x00\x00VENDOR  PRODUCT         1.0 "), nil
	case op == 0x12 && cdb[2] == 0x83:
		return []byte{0, 0x83, 0, 20, 1, 0x03, 0, 8, 0x50, 0, 0, 0, 0, 0, 0, 1, 1, 0x15, 0, 4, 0, 0, 0, p.group}, nil
	case op == 0x12:
		return nil, nil
	case op == 0xa3: // REPORT TARGET PORT GROUPS
		return []byte{0, 0, 0, 8, byte(p.access.Load()), 0, 0, p.group, 0, 0, 0, 0}, nil
	case p.access.Load() == standby:
		return nil, &disk.SenseError{Key: 2, ASC: 0x04, ASCQ: 0x0b}
	case op == 0x9e: // READ CAPACITY (16)
		return order.AppendUint32(order.AppendUint64(nil, 2047), 512), nil
	case op == opWrite:
		return data, p.nexus.WriteAt(ctx, data, int64(order.Uint64(cdb[2:]))*512)
	case op == opFlush:
		return nil, p.nexus.Flush(ctx)
	case op == 0x5f:
		return data, p.nexus.Reserve(ctx, disk.ReserveOut{
			Action: disk.Action(cdb[1]), Type: disk.Type(cdb[2]), Key: disk.Key(order.Uint64(data)), ServiceKey: disk.Key(order.Uint64(data[8:])),
		})
	}
	r, err := p.nexus.Reservations(ctx) // for TEST UNIT READY, this reports a unit attention
	var body []byte
	if readsKeys(cdb) {
		a.keyReads.Add(1)
		for _, key := range r.Keys {
			body = order.AppendUint64(body, uint64(key))
		}
	} else if r.Type != 0 {
		body = append(order.AppendUint64(nil, uint64(r.Holder)), 0, 0, 0, 0, 0, byte(r.Type), 0, 0)
	}
	return append(order.AppendUint32(order.AppendUint32(nil, r.Generation-a.poweredOn.Load()), uint32(len(body))), body...), err
}

// reservations reads the keys as another node.
func (a *array) reservations(t *testing.T) (r disk.Reservations) {
	t.Helper()
	_, err := pastAttentions(func() (err error) { r, err = a.lun.Reservations(t.Context()); return err })
	must(t, err)
	return r
}

// reserveAsOther changes the reservations as another node.
func (a *array) reserveAsOther(t *testing.T, commands ...disk.ReserveOut) {
	for _, out := range commands {
		if _, err := pastAttentions(func() error { return a.lun.Reserve(t.Context(), out) }); err != nil {
			t.Errorf("another node's %+v = %v, want success", out, err)
		}
	}
}
