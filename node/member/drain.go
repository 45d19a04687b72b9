package member

import (
	"context"
	"sync"

	"connectrpc.com/connect"

	"quorate/cluster"
	"quorate/cluster/api/apipb"
	"quorate/internal/message"
	"quorate/internal/message/messagepb"
	"quorate/node/agent"
)

// moversAtOnce is how many VMs are checked concurrently against their target nodes.
const moversAtOnce = 8

// AskMovers asks the node to be drained to check each planned migration against its target, and marks the VMs
// that could not run there. If a check fails to run, the migration itself finds the problem.
func (m *Member) AskMovers(ctx context.Context, from uint64, plan []*apipb.DrainItem) {
	ask := m.Local.CheckMove
	if from != m.ID.NodeID {
		rem, done, err := m.RemoteTo(from)
		if err != nil {
			return
		}
		defer done()
		ask = rem.CheckMove
	}
	ctx, cancel := context.WithTimeout(ctx, agent.FactsTimeout)
	defer cancel()
	var wg sync.WaitGroup
	slots := make(chan struct{}, moversAtOnce)
	for _, l := range plan {
		if l.How != cluster.LeaveLive {
			continue
		}
		slots <- struct{}{}
		wg.Go(func() {
			defer func() { <-slots }()
			res, err := ask(ctx, connect.NewRequest(&apipb.MigrationCheckRequest{Vm: l.Name, To: l.To, FactsAlone: true}))
			if err != nil {
				return
			}
			var faults []message.Text
			for _, f := range res.Msg.Findings {
				if f.Severity == "error" {
					faults = append(faults, f.CodedText.Text(f.Text))
				}
			}
			if len(faults) > 0 {
				why := message.Join(faults, "; ")
				l.How = cluster.LeaveNot
				l.Why, l.CodedWhy = why.String(), messagepb.Of(why)
				l.To = ""
			}
		})
	}
	wg.Wait()
}
