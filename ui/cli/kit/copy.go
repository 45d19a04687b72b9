package kit

import "quorate/internal/shell"

// PrintDisconnectedCopy says why a new VM has no network.
func (a *App) PrintDisconnectedCopy(name string) {
	a.Printf("Its NICs are disconnected, because it has the host name and the static addresses of its original. Change them in the guest, "+
		"then run: clusterctl vm nic set %s MAC --disconnected=false\n", Sanitize(shell.Quote(name)))
}
