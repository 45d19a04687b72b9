package backups

import (
	"context"
	"sync"
	"time"

	"quorate/cluster/api/apipb"
	pb "quorate/cluster/clusterpb"
	"quorate/internal/catalog"
	"quorate/internal/message"
	"quorate/internal/rpcerr"
	"quorate/node/agent"
	"quorate/node/agent/backupjob"
	"quorate/node/member"
	"quorate/protection/store"
	"quorate/resources/vm"
)

// settingsTimeout is how long the settings of a VM may take to be read. Backups must be usable while the SAN hangs.
const settingsTimeout = 3 * time.Second

// identities are the VMs of the cluster whose settings can be read.
type identities struct {
	uuids map[string]string // by name
	names map[string]string // by UUID
}

// identitiesOf looks up one VM, or all if the name is empty.
func identitiesOf(ctx context.Context, m *member.Member, name string) identities {
	vms := identities{map[string]string{}, map[string]string{}}
	if name == "" {
		for name, place := range m.Agent.Machines() {
			vms.uuids[name], vms.names[place.UUID] = place.UUID, name
		}
	} else if m.Agent.Known(name) {
		if uuid := uuidAt(ctx, m.Agent.HomeOf(name)); uuid != "" {
			vms.uuids[name], vms.names[uuid] = uuid, name
		}
	}
	return vms
}

// uuidAt returns the UUID of the VM in a directory, or an empty string.
func uuidAt(ctx context.Context, folder string) string {
	ctx, cancel := context.WithTimeout(ctx, settingsTimeout)
	defer cancel()
	s, err := agent.Awaited(ctx, func() (vm.Settings, error) { return vm.Load(folder) })
	if err != nil {
		return ""
	}
	return s.UUID
}

// NamedSince returns when a VM got its name, for RecordName. For a VM that is not highly available the time
// is unknown, so no restore point is attributed to it by name alone.
func NamedSince(m *member.Member, name string) time.Time {
	since := time.Now().UTC()
	m.DB.View(func(s *pb.State) {
		if g := s.Groups[name]; g != nil {
			since = backupjob.AddedAt(g)
		}
	})
	return since
}

// RecordName records a VM's new name in the backup targets, so that its restore points are found by that name
// even if the VM is lost before its next backup. An unresponsive target learns the name with that backup.
func RecordName(ctx context.Context, m *member.Member, folder, old, name string, oldSince time.Time) {
	targets, _ := targetsNamed(m, "") // it fails only if there is none
	if len(targets) == 0 {
		return
	}
	who := store.Identity{UUID: uuidAt(ctx, folder), Name: old, Since: oldSince}
	if who.UUID == "" {
		return
	}
	var work sync.WaitGroup
	for _, t := range targets {
		work.Go(func() {
			limited, cancel := context.WithTimeout(context.WithoutCancel(ctx), spaceTimeout)
			defer cancel()
			st, err := open(limited, m, t)
			if err == nil {
				err = st.Rename(limited, who, name)
			}
			if err != nil {
				m.Agent.Note(name, catalog.JobFailedBackupRename.With(name, t.Name, old, message.OfError(err)))
			}
		})
	}
	work.Wait()
}

// needsNewIdentity reports whether a restore makes a copy, which gets its own UUID and MAC addresses. It refuses to replace
// a VM by an earlier one of the same name.
func needsNewIdentity(ctx context.Context, point reading, p vm.FromPoint, name string, req *apipb.BackupRestoreRequest) (bool, error) {
	isCopy := name != point.Machine && !req.KeepIdentity
	if !p.Replace {
		return isCopy, nil
	}
	if typed := req.Point.GetMachine(); req.NewName == "" && typed != name && point.m.Agent.Known(typed) {
		return false, rpcerr.Refused(catalog.PointOfRenamedVM.Err(point.ID, name, typed))
	}
	restored, _, _, err := p.Settings()
	if err != nil {
		return false, withRPCCode(err)
	}
	switch present := uuidAt(ctx, p.Folder); {
	case present == restored.UUID:
		return false, nil
	case present != "" && name == point.Machine:
		return false, rpcerr.Refused(catalog.PointOfNamesake.Err(point.ID, name, restored.UUID, present))
	}
	return isCopy, nil
}
