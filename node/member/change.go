package member

import (
	"time"
)

// ChangeTimeout is how long a change may take. A guest may need some seconds to release a device.
const ChangeTimeout = 2 * time.Minute

// How long a change waits for its VM's lane, and how often it polls.
const (
	LaneTimeout = 10 * time.Second
	LanePoll    = 10 * time.Millisecond
)
