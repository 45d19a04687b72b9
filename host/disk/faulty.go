package disk

import "context"

// OpKind names an operation of a LUN.
type OpKind string

// The operations for which a Faulty calls its hook.
const (
	OpRead         OpKind = "read"
	OpWrite        OpKind = "write"
	OpFlush        OpKind = "flush"
	OpReservations OpKind = "reservations"
	OpReserve      OpKind = "reserve"
	OpReset        OpKind = "reset"
	OpCapabilities OpKind = "capabilities"
	OpRescan       OpKind = "rescan"
)

// Op describes an operation that passes through a Faulty.
type Op struct {
	Kind OpKind
	// Done is false before the operation reaches the LUN, and true after the LUN has executed it
	// successfully. An error returned then simulates a lost response to an operation that took effect.
	Done bool
	// Off and Len are in bytes, for reads and writes.
	Off int64
	Len int
	// Reserve is the command of an OpReserve.
	Reserve ReserveOut
	// Context is the caller's context, for hooks that block.
	Context context.Context
}

// Faulty is a LUN whose operations can fail or wait, for tests.
type Faulty struct {
	lun  LUN
	hook func(Op) error
}

var _ LUN = (*Faulty)(nil)

// NewFaulty wraps lun. The hook is called before and after each operation, and its error is returned to the
// caller. If the first call fails, the operation is not executed. The hook may block, and may be called
// concurrently.
func NewFaulty(lun LUN, hook func(op Op) error) *Faulty { return &Faulty{lun: lun, hook: hook} }

func (f *Faulty) around(ctx context.Context, op Op, do func() error) error {
	op.Context = ctx
	if err := f.hook(op); err != nil {
		return err
	}
	if err := do(); err != nil {
		return err
	}
	op.Done = true
	return f.hook(op)
}

// Info returns the Info of the wrapped LUN.
func (f *Faulty) Info() Info { return f.lun.Info() }

// ReadAt reads, and calls the hook with OpRead.
func (f *Faulty) ReadAt(ctx context.Context, p []byte, off int64) error {
	return f.around(ctx, Op{Kind: OpRead, Off: off, Len: len(p)}, func() error { return f.lun.ReadAt(ctx, p, off) })
}

// WriteAt writes, and calls the hook with OpWrite.
func (f *Faulty) WriteAt(ctx context.Context, p []byte, off int64) error {
	return f.around(ctx, Op{Kind: OpWrite, Off: off, Len: len(p)}, func() error { return f.lun.WriteAt(ctx, p, off) })
}

// Flush flushes, and calls the hook with OpFlush.
func (f *Faulty) Flush(ctx context.Context) error {
	return f.around(ctx, Op{Kind: OpFlush}, func() error { return f.lun.Flush(ctx) })
}

// Reservations reads the reservations, and calls the hook with OpReservations.
func (f *Faulty) Reservations(ctx context.Context) (r Reservations, err error) {
	err = f.around(ctx, Op{Kind: OpReservations}, func() (e error) { r, e = f.lun.Reservations(ctx); return e })
	if err != nil {
		return Reservations{}, err
	}
	return r, nil
}

// Reserve sends the command, and calls the hook with OpReserve.
func (f *Faulty) Reserve(ctx context.Context, r ReserveOut) error {
	return f.around(ctx, Op{Kind: OpReserve, Reserve: r}, func() error { return f.lun.Reserve(ctx, r) })
}

// ResetUnit resets the unit, and calls the hook with OpReset.
func (f *Faulty) ResetUnit(ctx context.Context) error {
	return f.around(ctx, Op{Kind: OpReset}, func() error { return f.lun.ResetUnit(ctx) })
}

// Capabilities queries the LUN, and calls the hook with OpCapabilities.
func (f *Faulty) Capabilities(ctx context.Context) (c Capabilities, err error) {
	err = f.around(ctx, Op{Kind: OpCapabilities}, func() (e error) { c, e = f.lun.Capabilities(ctx); return e })
	if err != nil {
		return Capabilities{}, err
	}
	return c, nil
}

// Session returns the wrapped LUN's session, or 0 if it has no sessions.
func (f *Faulty) Session() uint64 { return sessionOf(f.lun) }

// Close closes the LUN.
func (f *Faulty) Close() error { return f.lun.Close() }
