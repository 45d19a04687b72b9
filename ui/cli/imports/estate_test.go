package imports

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"go.yaml.in/yaml/v4"
	"golang.org/x/text/encoding/unicode"
	"google.golang.org/protobuf/proto"

	"quorate/cluster/api/apipb"
)

const typedPlan = "source: hv1\nbandwidth: 100 MiB/s\nstart: no\nnetworks:\n  010: LAN\nvms:\n- vm: 007\n  memory_mib: 4 GB\n- vm: Касса\n"

func TestPlanIsReadAsPowerShellAndNotepadSaveIt(t *testing.T) {
	want := &apipb.EstatePlan{
		Source: "hv1", Bandwidth: 100 << 20, Start: "no", Networks: []*apipb.EstateNetwork{{From: "010", Network: "LAN"}},
		Vms: []*apipb.EstateChoice{{Vm: "007", Order: 1, MemoryMib: 4096}, {Vm: "Касса", Order: 2}},
	}
	windows := strings.ReplaceAll(typedPlan, "\n", "\r\n")
	wide, _ := unicode.UTF16(unicode.LittleEndian, unicode.UseBOM).NewEncoder().String(windows)
	for _, text := range []string{typedPlan, "\ufeff" + windows, wide} {
		if got, err := parsePlan([]byte(text)); !proto.Equal(got, want) {
			t.Errorf("parsePlan(%q) = %v, %v; want %v", text, got, err, want)
		}
	}
	for text, words := range map[string]string{
		"": "no source", typedPlan + "  volumes: a\n": "volumes", typedPlan + "- name: a\n": "entry 3", "source: a\nbandwidth: fast": "fast",
	} {
		if _, err := parsePlan([]byte(text)); !strings.Contains(fmt.Sprint(err), words) {
			t.Errorf("parsePlan(%q) = %v, want %q", text, err, words)
		}
	}
}

func TestPrintedPlanIsReadBack(t *testing.T) {
	for _, text := range []string{"sql 01", "a: b #c", "null", "1e3", `"it's"`, "\x1b[2J\n- vm: other"} {
		file := planFileOf(&apipb.EstateListing{
			Source: text, Networks: []*apipb.EstateNetwork{{From: text}},
			Vms: []*apipb.EstateVm{{Id: text, Name: text, State: "undecided"}, {Id: "done", State: "imported"}},
		})
		for _, marshal := range []func(any) ([]byte, error){yaml.Marshal, json.Marshal} {
			printed, _ := marshal(file)
			got, err := parsePlan(printed)
			if err != nil || len(got.Vms) != 1 || got.Vms[0].Vm != text || got.Networks[0].From != text ||
				strings.Contains(string(printed), "\x1b") {
				t.Errorf("%q is read as %v, %v", printed, got, err)
			}
		}
	}
}
