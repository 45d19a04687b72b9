package survey

import (
	"context"
	"encoding/csv"
	"os/exec"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"quorate/cluster/api/apipb"
)

const (
	// askTimeout limits the question to chronyd, which answers from memory.
	askTimeout = 3 * time.Second
	// trackingFields is how many values `chronyc -c tracking` prints (chronyc(1), "tracking"): from the
	// reference ID and the name of the source to the leap status.
	trackingFields = 14
	// ownClock is the reference ID of a chronyd that follows no other clock (chrony.conf(5), "local").
	ownClock = "7F7F0101"
)

// Time reports whether this server's clock follows a time source. chronyd is asked first: without its
// setting `rtcsync`, it tells the kernel that the clock is not synchronised, whatever it does itself.
func Time(ctx context.Context) *apipb.TimeSource {
	if t := chrony(ctx); t != nil {
		return t
	}
	// adjtimex(2): a call without modes reads. Time services clear STA_UNSYNC, and the kernel sets it
	// again if nobody has corrected the clock for hours.
	var now unix.Timex
	if _, err := unix.Adjtimex(&now); err != nil {
		return &apipb.TimeSource{Text: "the kernel does not report whether its clock is synchronised: " + err.Error()}
	}
	if now.Status&unix.STA_UNSYNC != 0 {
		return &apipb.TimeSource{Text: "no time service corrects its clock"}
	}
	return &apipb.TimeSource{Synchronised: true, Text: "the kernel reports that a time service corrects its clock"}
}

// chrony returns nil if no chronyd runs here.
func chrony(ctx context.Context) *apipb.TimeSource {
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	cmd := exec.CommandContext(ctx, "chronyc", "-c", "tracking")
	cmd.WaitDelay = time.Second
	out, err := cmd.Output()
	if err != nil {
		return nil
	}
	return tracking(string(out))
}

// tracking reads what `chronyc -c tracking` printed. It returns nil for anything else.
func tracking(out string) *apipb.TimeSource {
	f, err := csv.NewReader(strings.NewReader(out)).Read()
	if err != nil || len(f) < trackingFields {
		return nil
	}
	id := f[0]
	source := f[1]
	leap := f[trackingFields-1]
	switch {
	case leap == "Not synchronised":
		return &apipb.TimeSource{Text: "its chronyd reaches no time source"}
	case id == ownClock:
		return &apipb.TimeSource{Text: "its chronyd follows only the server's own clock"}
	case source == "":
		source = "a reference clock"
	}
	return &apipb.TimeSource{Synchronised: true, Text: "its chronyd follows " + source}
}
