package kit

import (
	"time"

	"quorate/cluster"
)

// TrashKeepText formats how long the trash keeps an entry, given in milliseconds.
func TrashKeepText(ms int64) string {
	return cluster.TrashKeepText(time.Duration(ms) * time.Millisecond).String()
}

// TrashPromise returns the sentence of a confirmation prompt that states whether the command can be undone.
func TrashPromise(keepMS int64) string {
	if keepMS == 0 {
		return "This cannot be undone.\n"
	}
	return "The trash keeps this data for " + TrashKeepText(keepMS) + ", unless the volume runs short of space.\n"
}

// PrintUndo prints how to undo a command that created a trash entry.
func (a *App) PrintUndo(entry string) {
	if entry != "" {
		a.Printf("To undo this: clusterctl trash restore %s\n", Sanitize(entry))
	}
}
