package reach

import (
	"errors"
	"net/netip"
	"os"
	"strings"
	"testing"

	"quorate/cluster/api/apipb"
)

// TestPacketsPassInOnePiece over loopback, whose MTU is 65536 bytes.
func TestPacketsPassInOnePiece(t *testing.T) {
	for _, host := range []string{"127.0.0.1", "::1"} {
		to := netip.MustParseAddr(host)
		err := echo(t.Context(), to, smallPacket)
		if errors.Is(err, os.ErrPermission) || to.Is6() && err != nil {
			t.Skip(err) // only root may send them, and not every machine has IPv6
		}
		r := &apipb.Reached{Address: netip.AddrPortFrom(to, 7400).String()}
		Passes(t.Context(), r, 9000)
		if err != nil || r.Passed != 9000 || r.SizeError != "" {
			t.Errorf("%s: echo = %v, result = %v, want 9000 bytes to pass", host, err, r)
		}
	}
	r := &apipb.Reached{Address: "127.0.0.1:7400"}
	Passes(t.Context(), r, 65600)
	if r.Passed != 0 || !strings.Contains(r.SizeError, "65600 bytes") {
		t.Errorf("result for a packet above the MTU = %v, want nothing passed and a size error", r)
	}
}
