package coordinator

import (
	"quorate/csv/csvpb"
	"quorate/csv/volume"
)

// byOrigin marks the keys of results that are stored under the kernel's request number (the origin). Request
// IDs never have this bit.
const byOrigin = 1 << 63

// maxOrigins limits how many results are stored by origin per session. The limit can be small, because the
// kernel waits for responses: the only completed requests that it resends to a successor process are those
// whose responses the killed predecessor was about to write.
const maxOrigins = 4096

// resultKey returns the key of a request's stored result.
func resultKey(m *csvpb.Request) uint64 {
	if m.Origin != 0 {
		return m.Origin | byOrigin
	}
	return m.Id &^ byOrigin
}

// trackOrigin tracks a result that is stored by origin, and deletes the oldest such result if there are too
// many.
func (s *session) trackOrigin(c *Coordinator, key uint64) {
	if key&byOrigin == 0 {
		return
	}
	s.origins = append(s.origins, key)
	if len(s.origins) > maxOrigins {
		c.v.ForgetOne(s.incarnation, s.origins[0])
		s.origins = s.origins[1:]
	}
}

// loadOrigins loads the keys of the results that an earlier coordinator stored for a session.
func (s *session) loadOrigins(v *volume.Volume) {
	s.origins = v.Results(s.incarnation, byOrigin, maxOrigins)
}
