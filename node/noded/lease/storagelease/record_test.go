package storagelease

import (
	"bytes"
	"math/rand/v2"
	"testing"
	"time"
)

func TestRecordSurvivesOnlyWhole(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	for range 1000 {
		r := record{
			Magic: magic, Kind: kind(1 + random.IntN(int(kindNotice))), Holder: Holder{random.Uint32(), random.Uint64(), random.Uint64()},
			Ticketed: random.IntN(2) == 0, Facts: Facts{Holding: random.IntN(2) == 0}, Counter: random.Uint64(), Span: time.Duration(random.Int64()),
		}
		block := r.encode()
		if got := decode(block); got != r {
			t.Fatalf("decode(encode(%+v)) = %+v", r, got)
		}
		block[random.IntN(recordSize+4)] ^= 1 << random.IntN(8)
		if got := decode(block); got != (record{}) {
			t.Fatalf("%+v with a flipped bit decodes as %+v, want no record", r, got)
		}
	}
}

func TestSlotsStayInTheFirstMiB(t *testing.T) {
	if End > 1<<20 || recordSize+4 > 512 {
		t.Errorf("the slots end at %d and a record has %d bytes, want at most 1 MiB and one sector", End, recordSize+4)
	}
	for _, slot := range []int{0, Slots + 1} {
		if _, err := Read(background, newVolume(), slot, owner); err == nil {
			t.Errorf("Read of slot %d succeeded", slot)
		}
	}
}

func FuzzDecode(f *testing.F) {
	f.Add(record{Kind: kindTicket, Holder: owner}.encode()[:recordSize+4])
	f.Fuzz(func(t *testing.T, data []byte) {
		block := make([]byte, blockSize)
		copy(block, data)
		if r := decode(block); r != (record{}) && (decode(r.encode()) != r || !bytes.HasPrefix(block, magic[:])) {
			t.Errorf("%x decodes as %+v, which does not encode to the same", data, r)
		}
	})
}
