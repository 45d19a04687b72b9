package notify

import (
	"quorate/cluster"
	"quorate/internal/catalog"
	"quorate/internal/message"
)

// Meaning says what an event means for users, and what they can do.
type Meaning struct{ Means, Remedy string }

// Meanings explains the warning and error events, with NAME for their subject. The text of other events is self-explanatory.
var Meanings = func() map[string]Meaning {
	out := map[string]Meaning{}
	for _, kind := range Kinds {
		if m, found := catalog.MeaningOf(kind, cluster.Info, "NAME"); found {
			means, _ := catalog.English().Render(m, message.Means)
			remedy, _ := catalog.English().Render(m, message.Remedy)
			out[kind] = Meaning{means, remedy}
		}
	}
	return out
}()
