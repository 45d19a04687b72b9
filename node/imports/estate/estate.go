// Package estate imports many VMs from a source. It has the handlers of EstateService, and the worker that each node runs.
//
// vmimport.Scan reads a source. judge.go and forecast.go decide from that, without I/O, what is ready and what fits. The import itself
// is in the database (cluster/vm_estate_apply.go), and worker.go executes it.
//
// Caveats: a listing may be old. The worker reads each VM again, and refuses it if it has been started meanwhile.
package estate

import (
	"context"

	"connectrpc.com/connect"

	"quorate/cluster/api/apipb"
	"quorate/internal/message"
	"quorate/internal/message/messagepb"
	"quorate/node/member"
)

// Handlers implements EstateService.
type Handlers struct {
	// Member returns this node's membership, once its replica of the database is current.
	Member   func(context.Context) (*member.Member, error)
	Readings *Readings
}

func respond[T any](ctx context.Context, h Handlers, do func(*member.Member) (*T, error)) (*connect.Response[T], error) {
	m, err := h.Member(ctx)
	if err != nil {
		return nil, err
	}
	res, err := do(m)
	if err != nil {
		return nil, err
	}
	return connect.NewResponse(res), nil
}

func findingsOf(texts []message.Text) (findings []*apipb.EstateFinding) {
	for _, text := range texts {
		findings = append(findings, &apipb.EstateFinding{Text: text.String(), CodedText: messagepb.Of(text)})
	}
	return findings
}
