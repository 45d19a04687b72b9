package depend

import (
	"path"

	"quorate/internal/catalog"
	"quorate/internal/message"
)

// maxNamedUsers is how many users a refusal names.
const maxNamedUsers = 8

// Refusal returns why an object cannot be removed, with a remedy for each user. It is zero without users.
func Refusal(used Object, users []Object) message.Text {
	var names []string
	for _, user := range users {
		names = append(names, user.Name)
	}
	switch {
	case len(users) == 0:
		return message.Text{}
	case used.Kind == Network:
		return catalog.VirtualNetworkInUse.With(used.Name, message.ListOf(names, ", "))
	case used.Kind == Image:
		return catalog.ImageInUse.With(used.Name, message.ListOf(names, ", "), names[0])
	case used.Kind == Node:
		return catalog.NodeMustBeEmptied.With(used.Name, message.ListOf(names, ", "))
	}
	var reasons []message.Text
	for _, user := range users[:min(len(users), maxNamedUsers)] {
		reasons = append(reasons, reason(used, user))
	}
	if more := len(users) - maxNamedUsers; more > 0 {
		reasons = append(reasons, catalog.NeededByMore.With(more))
	}
	switch {
	case used.Kind != Target && used.Kind != Peer && used.Kind != Point:
		return catalog.StillNeeded.With(used.Name, message.Join(reasons, "; "))
	case len(reasons) == 1: // each is a sentence, whose code scripts know
		return reasons[0]
	}
	return message.Join(reasons, "; ")
}

func reason(used, user Object) message.Text {
	if user.Kind == VM && used.Kind != Volume && used.Kind != Disk {
		return catalog.BackupTargetInUse.With(path.Base(used.Name), catalog.SourceStillNeeded.With(user.Name))
	}
	switch user.Kind {
	case Schedule:
		return catalog.BackupTargetScheduled.With(user.Name, used.Name)
	case Replica:
		return catalog.PeerInUse.With(user.Name, used.Name)
	case Volume:
		return catalog.NeededByVolume.With(user.Name)
	case Disk:
		return catalog.NeededByDisk.With(user.Name)
	case Witness:
		return catalog.NeededByWitness.With()
	case Peer:
		return catalog.NeededByPeer.With(user.Name)
	case Group:
		return catalog.NeededByGroup.With(user.Name)
	}
	return catalog.NeededByVM.With(user.Name)
}
