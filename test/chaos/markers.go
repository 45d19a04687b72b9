package chaos

import (
	"fmt"
	"path"
	"slices"
	"strings"
)

// teamVM is the directory of a VM of a team.
type teamVM struct {
	name, volume string
	// team is empty if the VM has the tag of no team.
	team    string
	markers []string
}

// parseTeamVMs reads a line for each VM, with its directory, its team and its markers.
func parseTeamVMs(text string) (vms []teamVM) {
	for line := range strings.Lines(text) {
		fields := strings.Fields(line)
		vm := teamVM{name: path.Base(fields[0]), volume: path.Base(path.Dir(fields[0]))}
		for _, field := range fields[1:] {
			if slices.Contains(teamNames, field) {
				vm.team = field
			} else {
				vm.markers = append(vm.markers, field)
			}
		}
		vms = append(vms, vm)
	}
	return vms
}

// marker is a text that a team has written to a disk.
type marker struct {
	text, writer string
	// family is the ID of the VM. Its clones and restored copies have the same one.
	family string
	// handed is set once root has given a VM of the family to the other team. That includes the VM's restore points and trash.
	handed bool
}

// ledger records which team may have which marker.
type ledger struct{ markers []*marker }

// add returns a new marker, and its offset on a disk. Markers do not overwrite each other.
func (l *ledger) add(team, vm string) (text string, offset int) {
	text = fmt.Sprintf("MARK-%d-", len(l.markers))
	l.markers = append(l.markers, &marker{text: text, writer: team, family: vmID(vm)})
	return text, 32 * len(l.markers)
}

// hand records that root gives a team a VM, with everything that was written to its family so far.
func (l *ledger) hand(team, vm string) {
	for _, m := range l.markers {
		m.handed = m.handed || m.family == vmID(vm) && m.writer != team
	}
}

// judge reports each marker once that a team has without having written it or been given it.
func (l *ledger) judge(vms []teamVM) (out []violation) {
	for _, vm := range vms {
		for _, m := range l.markers {
			if vm.team != "" && vm.team != m.writer && !m.handed && slices.Contains(vm.markers, m.text) {
				out = append(out, violation{"marker-leaked", fmt.Sprintf("%s of %s has %s, which %s wrote and root has not handed over",
					vm.name, vm.team, m.text, m.writer)})
				m.handed = true
			}
		}
	}
	return out
}
