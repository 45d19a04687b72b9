package estate

import (
	"fmt"
	"strings"
	"testing"

	"quorate/cluster/api/apipb"
	pb "quorate/cluster/clusterpb"
)

func TestResumeAppliesOnlyLaterDecisions(t *testing.T) {
	s := situationWith("a", "b")
	s.source.Choices["b.vmx"] = &pb.EstateChoice{Volume: "Large"}
	s.source.Networks = map[string]string{"LAN": "overridden"}
	s.state.Volumes = map[string]*pb.Volume{"Small": {Name: "Small"}, "Large": {Name: "Large"}}
	plan := &apipb.EstatePlan{Volume: "Small", Vms: []*apipb.EstateChoice{{Vm: "a", Cpus: 2}, {Vm: "b", Volume: "Small"}}}
	selected, err := s.selectVMs(plan)
	if err != nil {
		t.Fatal(err)
	}
	run := &pb.EstateImport{}
	s.forecast(run, selected)

	s.source.Choices["a.vmx"] = &pb.EstateChoice{Volume: "Large"}
	rest := restOf(run, s.source)
	if selected, err = s.selectVMs(rest); err != nil {
		t.Fatal(err)
	}
	if a := selected[0].choice; a.Volume != "Large" || a.Cpus != 2 {
		t.Errorf("a is resumed with %v, want its new volume and the vCPUs of the plan", a)
	}
	if b := selected[1].choice; b.Volume != "Small" || len(rest.Networks) == 0 {
		t.Errorf("b is resumed with %v and the networks %v, want those of the plan", b, rest.Networks)
	}
	s.source.Networks = map[string]string{"LAN": "br1"}
	if networks := restOf(run, s.source).Networks; len(networks) > 0 {
		t.Errorf("the plan overrides a later mapping with %v", networks)
	}
}

func TestStartNowSuggestsAtOnce(t *testing.T) {
	if _, err := parseStart("Now"); !strings.HasSuffix(fmt.Sprint(err), "did you mean at-once?") {
		t.Errorf("parseStart(Now) = %v, want at-once suggested", err)
	}
}
