package series

import (
	"encoding/binary"
	"errors"
	"math"
)

// A frame is a sequence of samples. Each is encoded as:
//
//	uvarint     the length of the rest
//	1 byte      the kind
//	8 bytes     the ID, little-endian
//	4 bytes     the ID of the volume, little-endian
//	uvarint     the seconds
//	uvarint...  for each metric in turn: 0 if it is unknown, or else 1 plus the value in steps of its resolution
//
// Metrics that are missing at the end are unknown, and those of a later version are ignored.
const (
	keySize   = 9
	fixedSize = keySize + 4
)

// maxSteps is the highest stored value. A guest reports its own memory, and may report anything.
const maxSteps = 1 << 53

// errDamaged is the error for a frame that Encode has not written.
var errDamaged = errors.New("a frame of the history is damaged")

// Encode returns the frame with the samples.
func Encode(samples []Sample) (frame []byte) {
	var body []byte
	for i := range samples {
		s := &samples[i]
		body = append(body[:0], byte(s.Key.Kind))
		body = binary.LittleEndian.AppendUint64(body, s.Key.ID)
		body = binary.LittleEndian.AppendUint32(body, uint32(s.Volume.ID))
		body = binary.AppendUvarint(body, uint64(s.Seconds))
		end := len(body)
		for m := range metricCount {
			if !s.Values.Has(m) {
				body = append(body, 0)
				continue
			}
			steps := min(max(0, math.Round(s.Values[m]/resolutions[m])), maxSteps)
			body = binary.AppendUvarint(body, uint64(steps)+1)
			end = len(body)
		}
		frame = binary.AppendUvarint(frame, uint64(end))
		frame = append(frame, body[:end]...)
	}
	return frame
}

// Decode appends the samples of a node's frame to a list. Unless only is the zero key, it skips those of other objects.
func Decode(samples []Sample, frame []byte, node uint64, only Key) ([]Sample, error) {
	for len(frame) > 0 {
		size, n := binary.Uvarint(frame)
		if n <= 0 || size <= fixedSize || size > uint64(len(frame)-n) {
			return samples, errDamaged
		}
		body := frame[n : n+int(size)]
		frame = frame[n+int(size):]
		key := Key{Kind(body[0]), binary.LittleEndian.Uint64(body[1:])}
		if only != (Key{}) && key != only {
			continue
		}
		s := Sample{Key: key, Node: node, Values: Unknown()}
		if !s.decode(body[keySize:]) {
			return samples, errDamaged
		}
		samples = append(samples, s)
	}
	return samples, nil
}

// decode reads what follows the key, and reports whether it is valid.
func (s *Sample) decode(body []byte) bool {
	if volume := binary.LittleEndian.Uint32(body); volume != 0 {
		s.Volume = Key{Volume, uint64(volume)}
	}
	body = body[fixedSize-keySize:]
	seconds, n := binary.Uvarint(body)
	if n <= 0 || seconds == 0 || seconds > uint64(Days.Step().Seconds()) {
		return false
	}
	s.Seconds = int(seconds)
	body = body[n:]
	for m := Metric(0); m < metricCount && len(body) > 0; m++ {
		stored, n := binary.Uvarint(body)
		if n <= 0 {
			return false
		}
		body = body[n:]
		if stored > 0 {
			s.Values[m] = float64(stored-1) * resolutions[m]
		}
	}
	return true
}
