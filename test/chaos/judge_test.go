package chaos

import (
	"slices"
	"testing"

	"quorate/test/chaos/rig"
)

func kinds(violations []violation) (out []string) {
	for _, v := range violations {
		out = append(out, v.kind)
	}
	return out
}

func TestJudgeFindsPlantedEffects(t *testing.T) {
	move := func(to string, begin, end instant, o outcome) *command {
		return &command{vm: "m1", begin: begin, end: end, outcome: o, effects: []effect{{"volume", to}}}
	}
	anything := &command{vm: "m1", begin: 1, end: 2, outcome: done, effects: []effect{{"name", "m1"}, {"vol*", anyValue}}}
	for name, c := range map[string]struct {
		commands []*command
		after    string // the volume, which was A
		want     []string
	}{
		"nothing happens":              {nil, "A", nil},
		"change without a command":     {nil, "B", []string{"changed-unasked"}},
		"success":                      {[]*command{move("B", 1, 2, done)}, "B", nil},
		"success without effect":       {[]*command{move("B", 1, 2, done)}, "A", []string{"done-without-effect"}},
		"refusal":                      {[]*command{move("B", 1, 2, refused)}, "A", nil},
		"refusal with effect":          {[]*command{move("B", 1, 2, refused)}, "B", []string{"refused-but-done"}},
		"interrupted, without effect":  {[]*command{move("B", 1, 2, unknown)}, "A", nil},
		"interrupted, with late one":   {[]*command{move("B", 1, 2, unknown), move("C", 3, 4, done)}, "B", nil},
		"overlapping, the first wins":  {[]*command{move("B", 1, 4, done), move("C", 2, 5, done)}, "B", nil},
		"in sequence, the first wins":  {[]*command{move("B", 1, 2, done), move("C", 3, 4, done)}, "B", []string{"done-without-effect"}},
		"unpredictable":                {[]*command{anything}, "C", nil},
		"unpredictable, then a change": {[]*command{anything, move("B", 3, 4, done)}, "C", []string{"done-without-effect"}},
	} {
		before, after := facts{"name": "m1", "volume": "A"}, facts{"name": "m1", "volume": c.after}
		if got := judgeEffects(map[string]facts{"m1": before}, map[string]facts{"m1": after}, c.commands); !slices.Equal(kinds(got), c.want) {
			t.Errorf("%s: got %v, want %v", name, got, c.want)
		}
	}
}

func TestJudgeFindsLostAndMissingVMs(t *testing.T) {
	clone := &command{vm: "m2", begin: 1, end: 2, outcome: done, effects: []effect{{"name", "m2"}, {"*", anyValue}}}
	got := judgeEffects(map[string]facts{"m1": {"name": "m1", "volume": "A"}}, nil, []*command{clone})
	if want := []string{"changed-unasked", "done-without-effect"}; !slices.Equal(kinds(got), want) {
		t.Errorf("m1 has vanished and its clone is missing: got %v, want %v", got, want)
	}
}

// story builds a history of disks, one instant after the other. Records are written as numbers: the hundreds
// are the branch, and the rest is the record's number.
type story struct {
	*disks
	now instant
}

func record(n uint32) rig.Record { return rig.Record{Number: n % 100, Nonce: n} }

func (s *story) report(vm string, kind rig.Kind, n, parent uint32) {
	s.now++
	s.addSighting(vm, sighting{rig.Report{Kind: kind, Record: record(n), Parent: record(parent)}, s.now, "s1"})
}

func (s *story) boot(n uint32)          { s.report("m1", rig.Booted, n, n-1) }
func (s *story) write(n, parent uint32) { s.report("m1", rig.Written, n, parent) }

func (s *story) jump(vm string, m *moment, o outcome, during func()) {
	s.now++
	c := &command{vm: vm, begin: s.now, disk: m, outcome: o}
	if during != nil {
		during()
	}
	s.now++
	c.end = s.now
	s.addJump(c)
}

func TestJudgeFindsPlantedDiskFaults(t *testing.T) {
	// Each story begins with the writes 1 to 6, and a checkpoint after the third.
	checkpoint := &moment{"m1", 3, 3}
	lost, wrong := []string{"write-lost"}, []string{"wrong-moment"}
	for name, c := range map[string]struct {
		play func(*story)
		want []string
	}{
		"reboot":                   {func(s *story) { s.boot(6); s.write(7, 6) }, nil},
		"last write unreported":    {func(s *story) { s.boot(7); s.write(8, 7) }, nil},
		"late report of a hung VM": {func(s *story) { s.boot(7); s.write(8, 7); s.write(7, 6); s.write(9, 8) }, nil},
		"last write lost":          {func(s *story) { s.boot(5) }, lost},
		"two writers":              {func(s *story) { s.write(7, 6); s.write(107, 6) }, lost},
		"disk of another VM":       {func(s *story) { s.boot(207) }, lost},
		"guest complains":          {func(s *story) { s.report("m1", rig.Corrupt, 2, 1) }, []string{"disk-corrupt"}},
		"revert":                   {func(s *story) { s.jump("m1", checkpoint, done, nil); s.boot(3); s.write(104, 3) }, nil},
		"revert to memory": {func(s *story) {
			s.jump("m1", checkpoint, done, func() { s.write(7, 6); s.write(104, 3) })
			s.write(105, 104)
		}, nil},
		"revert without effect":     {func(s *story) { s.jump("m1", checkpoint, done, func() { s.write(7, 6) }); s.write(8, 7) }, wrong},
		"revert too far":            {func(s *story) { s.jump("m1", checkpoint, done, nil); s.boot(2) }, slices.Concat(lost, wrong)},
		"revert not far enough":     {func(s *story) { s.jump("m1", checkpoint, done, nil); s.boot(5) }, slices.Concat(lost, wrong)},
		"refused revert has effect": {func(s *story) { s.jump("m1", checkpoint, refused, nil); s.boot(3) }, lost},
		"interrupted revert":        {func(s *story) { s.jump("m1", checkpoint, unknown, nil); s.write(7, 6); s.boot(3) }, nil},
		"revert is repeated later":  {func(s *story) { s.jump("m1", checkpoint, done, nil); s.boot(3); s.write(104, 3); s.boot(3) }, lost},
		"second revert replaces one": {func(s *story) {
			s.jump("m1", checkpoint, done, nil)
			s.jump("m1", &moment{"m1", 1, 1}, done, nil)
			s.boot(1)
		}, nil},
		"clone of a reverted VM": {func(s *story) {
			s.jump("m1", checkpoint, done, nil)
			s.jump("m2", &moment{"m1", s.now + 1, s.now + 2}, done, nil)
			s.report("m2", rig.Booted, 3, 2)
		}, nil},
		"stale clone": {func(s *story) {
			s.jump("m2", &moment{"m1", s.now + 1, s.now + 2}, done, nil)
			s.report("m2", rig.Booted, 5, 4)
		}, slices.Concat(lost, wrong)},
	} {
		s := &story{disks: newDisks()}
		for n := range uint32(6) {
			s.write(n+1, n)
		}
		s.judged["m1"] = 1
		c.play(s)
		if got := s.judge(); !slices.Equal(kinds(got), c.want) {
			t.Errorf("%s: got %v, want %v", name, got, c.want)
		}
	}
}

func TestJudgeFindsAReplicaThatIsStaleOrDamaged(t *testing.T) {
	record := func(n uint32) rig.Record { return rig.Record{Number: n} }
	report := func(kind rig.Kind, n uint32) rig.Report {
		return rig.Report{Kind: kind, Record: record(n), Parent: record(n - 1)}
	}
	for name, c := range map[string]struct {
		copies []rig.Report
		isGood bool
	}{
		"recent":         {[]rig.Report{report(rig.Booted, 7), report(rig.Written, 8)}, true},
		"stale":          {[]rig.Report{report(rig.Booted, 2), report(rig.Written, 3)}, false},
		"does not write": {[]rig.Report{report(rig.Booted, 7)}, false},
		"damaged":        {[]rig.Report{report(rig.Booted, 7), report(rig.Written, 8), report(rig.Corrupt, 8)}, false},
	} {
		h := &history{disks: newDisks(), copies: c.copies}
		for n := range uint32(9) {
			h.disks.addSighting("m1", sighting{Report: report(rig.Written, n+1), at: instant(n + 1)})
		}
		if err := h.judgeCopy(moment{vm: "m1", begin: 5, end: 9}); (err == nil) != c.isGood {
			t.Errorf("%s: judgeCopy = %v, want an error: %v", name, err, !c.isGood)
		}
	}
}
