package vmsetting_test

import (
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	"quorate/cluster/api/apipb"
	"quorate/resources"
	"quorate/resources/vm"
	"quorate/resources/vm/vmsetting"
)

// requests returns an empty request of each command that has flags for settings.
func requests() map[string]proto.Message {
	return map[string]proto.Message{"create": &apipb.VmCreateRequest{}, "import": &apipb.VmImportRequest{}, "set": &apipb.VmSet{}}
}

func takes(request proto.Message, s vmsetting.Setting) bool {
	for _, other := range vmsetting.For(request) {
		if other.Key == s.Key {
			return true
		}
	}
	return false
}

// example returns a value of a setting that is not its default.
func example(s vmsetting.Setting) any {
	switch s.Kind {
	case vmsetting.Word:
		return s.Words[1]
	case vmsetting.Switch:
		return true
	case vmsetting.Count, vmsetting.Memory:
		return s.Min + 1
	case vmsetting.Duration:
		return time.Duration(s.Min) + time.Second
	case vmsetting.Tags:
		return []string{"a", "b"}
	default:
		return "text"
	}
}

func TestRowsAgreeWithTheSettingsFile(t *testing.T) {
	fields := map[string]reflect.StructField{}
	for f := range reflect.TypeFor[vm.Settings]().Fields() {
		fields[vmsetting.KeyOf(f)] = f
	}
	for _, s := range vmsetting.Table {
		f, has := fields[s.Key]
		if !has {
			t.Errorf("%s has two rows, or vm.Settings has no field with the tag yaml:\"%[1]s,omitempty\"", s.Key)
			continue
		}
		delete(fields, s.Key)
		if since, _ := resources.SinceOf(f); since != s.Since {
			t.Errorf("Settings.%s has the format %d, and its row %d", f.Name, since, s.Since)
		}
		if want := map[vmsetting.Kind]string{vmsetting.Memory: "memory-mib", vmsetting.Duration: "time"}[s.Kind]; f.Tag.Get("measure") != want {
			t.Errorf("Settings.%s needs the tag measure:%q", f.Name, want)
		}
		var settings vm.Settings
		if err := (vmsetting.Values{s.Key: example(s)}).StoreIn(&settings); err != nil {
			t.Fatal(err)
		}
		if diff := cmp.Diff(example(s), vmsetting.Of(settings)[s.Key]); diff != "" {
			t.Errorf("Settings.%s does not keep a value of its row's kind (-stored +read):\n%s", f.Name, diff)
		}
	}
}

func TestRowsAreComplete(t *testing.T) {
	for _, s := range vmsetting.Table {
		changes := takes(&apipb.VmSet{}, s)
		switch {
		case s.Applies == 0 || s.Help == "" || s.Label == "":
			t.Errorf("%s needs Applies, Help and Label", s.Key)
		case s.Kind == vmsetting.Word && len(s.Words) < 2:
			t.Errorf("%s needs Words", s.Key)
		case s.Flag != "" && !changes && !takes(&apipb.VmCreateRequest{}, s):
			t.Errorf("%s has a flag, but no field in VmSet or VmHardware of api.proto", s.Key)
		case changes != (s.Form != ""):
			t.Errorf("%s needs a Form if, and only if, VmSet has a field for it", s.Key)
		}
	}
}

// TestEveryFieldOfAChangeHasARow finds a field that a node would accept and ignore.
func TestEveryFieldOfAChangeHasARow(t *testing.T) {
	notSettings := map[protoreflect.Name]bool{
		"hardware": true, "upgrade_devices": true, "update_certificates": true, "disk_bus": true, "card_model": true,
	}
	for _, m := range []proto.Message{&apipb.VmSet{}, &apipb.VmSetHardware{}, &apipb.VmHardware{}} {
		fields := m.ProtoReflect().Descriptor().Fields()
		for i := range fields.Len() {
			f := fields.Get(i)
			s, _ := vmsetting.ByKey(strings.TrimSuffix(string(f.Name()), "_ms"))
			if !notSettings[f.Name()] && !takes(m, s) {
				t.Errorf("%s has no row with a flag", f.FullName())
			}
			if _, creates := m.(*apipb.VmHardware); !creates && !notSettings[f.Name()] && !f.HasPresence() {
				t.Errorf("%s must be optional, or a change could not reset it", f.FullName())
			}
		}
	}
}

func TestRequestsCarryEachSettingAlone(t *testing.T) {
	for command, empty := range requests() {
		if len(vmsetting.For(empty)) < 15 {
			t.Errorf("%s has %d settings, want at least 15", command, len(vmsetting.For(empty)))
		}
		for _, s := range vmsetting.For(empty) {
			request := proto.Clone(empty)
			s.Write(request, example(s))
			if diff := cmp.Diff(vmsetting.Values{s.Key: example(s)}, vmsetting.Read(request)); diff != "" {
				t.Errorf("%s of %s (-written +read):\n%s", s.Key, command, diff)
			}
		}
	}
}

func TestDifferencesAreReadBack(t *testing.T) {
	for s, zero := range vmsetting.In(vm.Settings{}) {
		if !s.Applies.CanWait() {
			continue
		}
		for _, value := range []any{zero, example(s)} {
			text := s.Describe(value)
			if got, err := s.ParseDifference(text); err != nil || reflect.TypeOf(got) != reflect.TypeOf(value) || s.Describe(got) != text {
				t.Errorf("%s: %q is read as %#v, %v; want %#v", s.Key, text, got, err, value)
			}
		}
	}
}

func TestChangeTellsAnEmptyValueFromNone(t *testing.T) {
	got := vmsetting.Read(&apipb.VmSet{Tags: &apipb.VmTags{}, MaxCpus: new(int32(0)), Hardware: &apipb.VmSetHardware{Tpm: new(false)}})
	if diff := cmp.Diff(vmsetting.Values{"tags": []string(nil), "max_cpus": int64(0), "tpm": false}, got); diff != "" {
		t.Errorf("Read (-want +got):\n%s", diff)
	}
	if got := vmsetting.Read((*apipb.VmSet)(nil)); len(got) > 0 {
		t.Errorf("Read(nil) = %v, want nothing", got)
	}
}

func TestHugeNumbersDoNotWrapIntoTheLimits(t *testing.T) {
	cpus, _ := vmsetting.ByKey("cpus")
	set := &apipb.VmSet{StopTimeoutMs: new(int64(1<<58 + 60_000))} // in nanoseconds, that wraps to a minute
	cpus.Write(set, int64(1<<32+2))
	for key, value := range vmsetting.Read(set) {
		if s, _ := vmsetting.ByKey(key); s.Check(value) == nil {
			t.Errorf("%s is read as %v, which is allowed", key, value)
		}
	}
}

func TestLimitsAreInclusive(t *testing.T) {
	for _, s := range vmsetting.Table {
		if s.Max == 0 {
			continue
		}
		for n, allowed := range map[int64]bool{s.Min - 1: s.Min == 1 && !s.Required, s.Min: true, s.Max: true, s.Max + 1: false} {
			var value any = n
			switch {
			case s.Kind == vmsetting.Duration:
				value = time.Duration(n)
			case s.Kind == vmsetting.Count || s.Kind == vmsetting.Memory:
			case n < 0:
				continue
			case s.Kind == vmsetting.Tags:
				value = make([]string, n)
			default:
				value = strings.Repeat("x", int(n))
			}
			if err := s.Check(value); (err == nil) != allowed {
				t.Errorf("%s with %d: got %v, want allowed: %v", s.Key, n, err, allowed)
			}
		}
	}
}
