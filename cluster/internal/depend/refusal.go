package depend

import (
	"quorate/internal/catalog"
	"quorate/internal/message"
)

// maxNamedUsers is how many users a refusal names.
const maxNamedUsers = 8

// Refusal returns why a volume, a disk or a portal cannot be removed, with a remedy for each user. It is zero without users.
func Refusal(used Object, users []Object) message.Text {
	if len(users) == 0 {
		return message.Text{}
	}
	var reasons []message.Text
	for _, user := range users[:min(len(users), maxNamedUsers)] {
		reasons = append(reasons, reason(user))
	}
	if more := len(users) - maxNamedUsers; more > 0 {
		reasons = append(reasons, catalog.NeededByMore.With(more))
	}
	return catalog.StillNeeded.With(used.Name, message.Join(reasons, "; "))
}

func reason(user Object) message.Text {
	switch user.Kind {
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
