package agent

import (
	"strings"
	"testing"
	"time"

	"go.uber.org/zap"

	pb "quorate/cluster/clusterpb"
	"quorate/node/localdb"
	"quorate/resources/vm"
)

// TestVMMigratesToNodesOfAnEarlierVersion checks that a VM's running settings contain nothing unknown to
// older nodes while the cluster may have such nodes.
func TestVMMigratesToNodesOfAnEarlierVersion(t *testing.T) {
	s := &Server{current: func() *Agent { return nil }}
	s.cpu.known = &vm.Processor{}
	a := &Agent{Server: s, Log: zap.NewNop(), DB: localdb.New()}
	for format, later := range map[uint32]bool{10: false, 11: true} {
		a.DB.View(func(s *pb.State) { s.Cluster = &pb.Cluster{Format: format} })
		s := a.effectiveSettings(t.Context(), vm.Settings{CPUModel: "EPYC", StopTimeout: time.Hour})
		text, err := s.Encode()
		if err != nil || strings.Contains(string(text), "stop_timeout") != later || strings.Contains(string(text), "vhost") != later {
			t.Errorf("settings in format %d =\n%s, %v; want stop_timeout and vhost present = %v", format, text, err, later)
		}
	}
}
