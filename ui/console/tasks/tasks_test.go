package tasks

import (
	"testing"

	"quorate/cluster"
	pb "quorate/cluster/clusterpb"
)

func TestEveryOperationHasATitle(t *testing.T) {
	for number := range pb.Operation_name {
		op := pb.Operation(number)
		if op == pb.Operation_OPERATION_UNSPECIFIED {
			continue
		}
		name := cluster.OperationName(op)
		if _, found := operationTitles[name]; !found {
			t.Errorf("operationTitles lacks %q (%v), so the console shows that word in every language", name, op)
		}
	}
}
