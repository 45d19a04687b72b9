package imageplan

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	pb "quorate/cluster/clusterpb"
)

// clusterOf has a node for each word, whose digits are the running image and the previous one. A digit is also the image's format.
func clusterOf(nodes string) (*pb.State, *pb.Update) {
	s := &pb.State{Cluster: &pb.Cluster{Format: 2}, Nodes: map[uint64]*pb.Node{}}
	u := &pb.Update{LimitMs: DefaultLimit.Milliseconds()}
	for i, word := range strings.Fields(nodes) {
		facts := &pb.NodeFacts{Image: imageOf(word[0]), PreviousImage: imageOf(word[1])}
		s.Nodes[uint64(i)] = &pb.Node{Name: fmt.Sprint("s", i+1), State: pb.NodeState_NODE_STATE_UP, Facts: facts}
		u.Nodes = append(u.Nodes, &pb.UpdateNode{Node: uint64(i)})
	}
	return s, u
}

func imageOf(digit byte) *pb.NodeImage {
	if digit == '-' {
		return nil
	}
	return &pb.NodeImage{Id: string(digit), Version: "v" + string(digit), BuiltMs: int64(digit), Format: uint32(digit - '0')}
}

func TestWayBack(t *testing.T) {
	for nodes, want := range map[string]string{
		"32 32": "v2", "32 21": "v2", "32 2-": "v2", "23 32": "v2", "23 23": "v3", "2- 2-": "none of", "32 3-": "s2 cannot go back",
	} {
		s, u := clusterOf(nodes)
		if image, err := WayBack(s, u.Nodes); !strings.HasPrefix(image.GetVersion()+fmt.Sprint(err), want) {
			t.Errorf("%s: got %v, %v; want %s", nodes, image, err, want)
		}
	}
}

func TestCheck(t *testing.T) {
	for given, want := range map[string]string{
		"3 2- 32": "<nil>", "3 32 32": "already", "3 2- --": "s2 was not installed", "1 2- 2-": "format", "3 2-": "--force save",
	} {
		s, u := clusterOf(given[1:])
		u.Image = &pb.ImageChange{Target: imageOf(given[0])}
		if err := Check(s, u); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%s: got %v, want %s", given, err, want)
		}
	}
}

func TestClosedBy(t *testing.T) {
	s, _ := clusterOf("43 42 4- --")
	if got := ClosedBy(s, 3); !slices.Equal(got, []string{"s2"}) {
		t.Errorf("got %v, want s2", got)
	}
}
