package agent

import (
	"go.uber.org/zap"

	pb "quorate/cluster/clusterpb"
	"quorate/cluster/rules/notes"
	"quorate/internal/message"
)

// Note records an event of the catalogue, or logs it if that fails.
func (a *Agent) Note(subject string, event message.Text) { a.record(notes.Command(subject, event)) }

func (a *Agent) record(note *pb.Command) {
	if _, err := a.Propose(a.Ctx, note); err != nil && a.Ctx.Err() == nil {
		a.Log.Warn("cannot record an event", zap.String("event", note.GetNote().GetText()), zap.Error(err))
	}
}
