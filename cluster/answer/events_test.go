package answer

import (
	"slices"
	"strings"
	"testing"

	"quorate/cluster/api/apipb"
	pb "quorate/cluster/clusterpb"
	"quorate/internal/catalog"
	"quorate/internal/message"
	"quorate/internal/message/messagepb"
)

func TestEventFilter(t *testing.T) {
	s := &pb.State{
		Nodes:   map[uint64]*pb.Node{1: {Id: 1, Name: "s1"}, 2: {Id: 2, Name: "s2"}, 3: {Id: 3, Name: "s3"}},
		Groups:  map[string]*pb.Group{"SQL 1": {Name: "SQL 1"}},
		Volumes: map[string]*pb.Volume{"Volume1": {Name: "Volume1"}},
		Events: []*pb.Event{
			{Id: 3, AtMs: 100, Level: "info", Subject: "SQL 1", Text: "SQL 1 moves from s1 to s2"},
			{Id: 4, AtMs: 200, Level: "error", Subject: "s2", Text: "node s2 is down: it does not answer"},
			{Id: 5, AtMs: 300, Level: "warning", Subject: "Volume1", Text: "Volume1 is now coordinated by s1."},
			{Id: 6, AtMs: 400, Level: "info", Subject: "old", Text: "s1.lab, s1-b and s10 are no s1x"},
		},
	}
	for _, c := range []struct {
		r     *apipb.EventsRequest
		after uint64
		want  []uint64
	}{
		{&apipb.EventsRequest{}, 0, []uint64{3, 4, 5, 6}},
		{&apipb.EventsRequest{}, 4, []uint64{5, 6}},
		{&apipb.EventsRequest{SinceMs: 200}, 0, []uint64{4, 5, 6}},
		{&apipb.EventsRequest{Level: "warning"}, 0, []uint64{4, 5}},
		{&apipb.EventsRequest{Node: "s1"}, 0, []uint64{3, 5}},
		{&apipb.EventsRequest{Node: "s2", Level: "error"}, 0, []uint64{4}},
		{&apipb.EventsRequest{Group: "SQL 1", Node: "s2"}, 0, []uint64{3}},
		{&apipb.EventsRequest{Volume: "Volume1"}, 0, []uint64{5}},
		{&apipb.EventsRequest{Group: "old"}, 0, []uint64{6}},
		{&apipb.EventsRequest{Node: "s3"}, 0, nil},
	} {
		f, err := NewEventFilter(s, c.r)
		if err != nil {
			t.Fatal(err)
		}
		var got []uint64
		for _, e := range f.After(s, c.after) {
			got = append(got, e.Id)
		}
		if unknown := f.Unknown(s); !slices.Equal(got, c.want) || unknown != "" {
			t.Errorf("%v after %d: %v, %q, want %v", c.r, c.after, got, unknown, c.want)
		}
	}
	if _, err := NewEventFilter(s, &apipb.EventsRequest{Level: "bad"}); err == nil || !strings.Contains(err.Error(), "info, warning, error") {
		t.Errorf("NewEventFilter with a bad level = %v, want an error that lists the levels", err)
	}
	f, err := NewEventFilter(s, &apipb.EventsRequest{Group: "s(l"})
	if err != nil || !strings.Contains(f.Unknown(s), `no VM or group "s(l"`) {
		t.Errorf("Unknown = %q, %v, want a message about the unknown group", f.Unknown(s), err)
	}
}

// TestHistoryFollowsCodesAndNotSentences has a VM that is renamed twice, and another VM that gets its first name.
func TestHistoryFollowsCodesAndNotSentences(t *testing.T) {
	for _, scrambled := range []bool{false, true} {
		s := &pb.State{Groups: map[string]*pb.Group{"web": {Name: "web"}, "is": {Name: "is"}}}
		for i, e := range []struct {
			subject string
			text    message.Text
		}{
			{"web", catalog.GroupAdded.With("web", "s1")},
			{"www", catalog.GroupRenamed.With("web", "www")},
			{"web", catalog.GroupAdded.With("web", "s1")},
			{"is", catalog.GroupRenamed.With("www", "is")},
			{"web", catalog.GroupSaving.With("web")},
			{"pair", catalog.RuleSet.With("pair", catalog.MustRunApart.With(message.ListOf([]string{"is", "db"}, ", ")))},
		} {
			event := &pb.Event{Id: uint64(i + 1), Level: "info", Kind: catalog.Lookup(e.text.Code()).Kind, Subject: e.subject}
			event.Text, event.CodedText = messagepb.Split(e.text)
			if scrambled {
				event.Text = "web is now named is"
			}
			s.Events = append(s.Events, event)
		}
		for name, want := range map[string][]uint64{"is": {1, 2, 4, 6}, "web": {3, 5}} {
			f, err := NewEventFilter(s, &apipb.EventsRequest{Group: name})
			if err != nil {
				t.Fatal(err)
			}
			var got []uint64
			for _, e := range f.After(s, 0) {
				got = append(got, e.Id)
			}
			if !slices.Equal(got, want) {
				t.Errorf("with scrambled sentences %v, the history of %q is %v, want %v", scrambled, name, got, want)
			}
		}
	}
}
