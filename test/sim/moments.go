package sim

import "time"

// moment is a point at which a fault does the most harm. An armed fault strikes the next node that reaches
// that point.
type moment string

// The moments, worded for the event log.
const (
	whileFlushing      moment = "while its log is flushed"
	whileCompacting    moment = "while its log turns to the other area"
	afterAcknowledging moment = "after it has acknowledged an entry"
	afterTakeover      moment = "after it has taken the witness"
	atSwitch           moment = "as it proposes that a machine is another's"
	whenSaved          moment = "as a machine's state is written"
	whenRestored       moment = "as a machine's state is loaded"
	whenLayersChange   moment = "as the layers of a machine's disk change"
	whenTopIsMerged    moment = "as a machine is switched to a merged layer"
	whenLoaded         moment = "as a machine has come in whole"
)

// moment signals that a node has reached m. A fault that is armed for m strikes within the given time.
func (w *world) moment(m moment, n *node, within time.Duration) {
	waiting := w.faults.armed[m]
	if len(waiting) == 0 {
		return
	}
	i := waiting[0]
	w.faults.armed[m] = waiting[1:]
	x := w.faults.plan[i]
	w.e.after(w.e.between(0, within), nil, func() {
		if !w.faults.calmed {
			w.faults.strike(i, x, n)
		}
	})
}
