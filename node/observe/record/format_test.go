package record

import (
	"encoding/json"
	"slices"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"
	"pgregory.net/rapid"

	"quorate/cluster/api/apipb"
	"quorate/cluster/report"
)

func TestIDSetIsASet(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		set, model := idSet{}, map[uint64]bool{}
		for _, first := range rapid.SliceOf(rapid.Uint64Range(0, 60)).Draw(t, "firsts") {
			last, before := first+rapid.Uint64Range(0, 4).Draw(t, "more"), len(model)
			for n := first; n <= last; n++ {
				model[n] = true
			}
			if grown := set.add(7, span{first, last}); grown != (len(model) > before) {
				t.Fatalf("add(%d, %d) = %v for %v", first, last, grown, set)
			}
		}
		copied := idSet{}
		copied.addAll(set.ranges())
		for n := range uint64(70) {
			if copied.has(7, n) != model[n] {
				t.Fatalf("has(%d) = %v in %v", n, !model[n], copied)
			}
		}
	})
}

func TestDamageCostsOnlyTheFramesThatItTouches(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		texts := rapid.SliceOfN(rapid.String(), 1, 8).Draw(t, "texts")
		var data []byte
		var starts []int
		for _, text := range texts {
			frame, err := encodeFrame(&apipb.RecordEntry{Text: text}, -3)
			if err != nil {
				t.Fatal(err)
			}
			starts, data = append(starts, len(data)), append(data, frame...)
		}
		at := rapid.IntRange(0, len(data)-1).Draw(t, "at")
		data[at] ^= rapid.ByteMin(1).Draw(t, "bits")
		next, _ := slices.BinarySearch(starts, at+1)
		var got []string
		eachFrame(data, func(e *apipb.RecordEntry, _ int64, _, _ int) { got = append(got, e.Text) })
		if want := slices.Delete(texts, next-1, next); !slices.Equal(got, want) {
			t.Fatalf("got %q, want %q", got, want)
		}
	})
}

func FuzzSegment(f *testing.F) {
	frame, _ := encodeFrame(&apipb.RecordEntry{Text: "text"}, 1)
	f.Add(slices.Concat(frame[:9], frame, frameMagic))
	f.Fuzz(func(t *testing.T, data []byte) {
		end := 0
		eachFrame(data, func(_ *apipb.RecordEntry, _ int64, offset, size int) {
			if offset < end || offset+size > len(data) {
				t.Fatalf("a frame is at %d+%d, after one that ends at %d of %d", offset, size, end, len(data))
			}
			end = offset + size
		})
	})
}

func TestArgumentsHaveNoSecrets(t *testing.T) {
	line := "quorate1,s2,10.0.0.2:7400," + strings.Repeat("ab", 32) + ",HUSH-HUSH_HUSH"
	for _, c := range []struct {
		request proto.Message
		want    string
	}{
		{&apipb.AccountAddRequest{Name: "anna", Password: "HUSH"}, `{"name":"anna","password":"(hidden)"}`},
		{&apipb.FenceSetRequest{Options: map[string]string{"ip": "bmc", "passwd": "HUSH"}}, `{"ip":"bmc","passwd":"(hidden)"}`},
		{&apipb.NodeAddRequest{Nodes: []string{line}}, "s2,10.0.0.2:7400"},
		{&apipb.NotifyAddRequest{Server: "smtp://anna:HUSH@HUSH@mail:25"}, "smtp://(hidden)@mail:25"},
		{&apipb.VmSendKeysRequest{Name: "web", Keys: []string{"HUSH"}}, `"name":"web"`},
		{&apipb.SyslogSetRequest{Certificate: new("-----BEGIN PRIVATE KEY-----\nHUSH")}, "BEGIN"},
		{&apipb.Chunk{Name: "web", Data: []byte("HUSH")}, `{"name":"web"}`},
	} {
		e := &apipb.RecordEntry{}
		SetRequest(e, c.request)
		if strings.Contains(e.String(), "HUSH") || !strings.Contains(e.Arguments, c.want) {
			t.Errorf("%T is recorded as %v, want %s and no secret", c.request, e, c.want)
		}
	}
}

func TestALongArgumentHidesNoOther(t *testing.T) {
	e := &apipb.RecordEntry{}
	SetRequest(e, &apipb.BackupRunRequest{Machines: slices.Repeat([]string{strings.Repeat("я", 500)}, 1000), Target: "nas"})
	if len(e.Arguments) > maxArguments || !json.Valid([]byte(e.Arguments)) || !strings.Contains(e.Arguments, `"target":"nas"`) {
		t.Errorf("the arguments are %d bytes: %.100s, want short JSON with the target", len(e.Arguments), e.Arguments)
	}
	for i := range 200 {
		addObject(e, KindVM, strings.Repeat("x", i))
	}
	if text := syslogText(e); len(text) > maxSyslogText || !json.Valid([]byte(text)) || len(report.ObjectNames(e)) < 200 {
		t.Errorf("the message for syslog has %d bytes, want short JSON, and the entry unchanged", len(text))
	}
}
