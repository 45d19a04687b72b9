package relocate

import (
	"context"
	"errors"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"quorate/cluster"
	"quorate/cluster/api/apipb"
	pb "quorate/cluster/clusterpb"
	"quorate/host/files/trash"
	"quorate/host/files/treecopy"
	"quorate/internal/catalog"
	"quorate/internal/message"
	"quorate/node/agent"
	"quorate/resources/vm"
)

// The kinds of items.
const (
	kindVM       = "vm"
	kindTemplate = "template"
	kindDisk     = "disk"
	kindImage    = "image"
	kindTrash    = "trash"
	kindReplicas = "replicas"
	kindGroup    = "group"
	kindFile     = "file"
)

// survey collects the items of a volume. Whatever no other item explains becomes one that stays, so that nothing is overlooked.
type survey struct {
	*Drain
	s *pb.State
	// places are the VMs and templates of all volumes, and users their names by the paths of their files.
	places []vm.Place
	users  map[string][]string

	found     []*item
	explained map[string]bool // by path
}

// surveyVolume returns the items in the order of their moves. A directory goes before its VM's disks, so that they end up in it.
func (d *Drain) surveyVolume(ctx context.Context) ([]*item, error) {
	if err := errors.Join(d.m.Barrier(ctx), checkUsable(d.m, d.from, d.to)); err != nil {
		return nil, err
	}
	vms := d.m.Agent.Inventory()
	if slices.Contains(vms.Silent, d.from) {
		return nil, vms.CheckVolumes()
	}
	v := &survey{Drain: d, s: d.m.DB.Clone(), places: vms.Places, explained: map[string]bool{}}
	v.users, _ = d.m.Agent.FileUsers("") // an image stays if its users are unknown
	v.addDirectories()
	v.addDisks()
	if err := errors.Join(v.addImages(), v.addTrash()); err != nil {
		return nil, err
	}
	v.addReplicas()
	return v.found, v.addUnexplained(d.root())
}

func (d *Drain) root() string { return d.m.Agent.Folder(d.from, "") }

func (v *survey) add(path string, it *item) {
	if path != "" {
		it.bytes, _ = treecopy.Size(path) // the move reports the error
		v.explained[path] = true
	}
	v.found = append(v.found, it)
}

// isCurrent reports whether a directory is the VM's own, and not another one with the name of a highly available VM.
func (v *survey) isCurrent(p vm.Place) bool {
	g := v.s.Groups[p.Name]
	return g == nil || g.Volume == v.m.VolumeOf(p.Folder)
}

func (v *survey) addDirectories() {
	for _, p := range v.places {
		if v.m.VolumeOf(p.Folder) != v.from || !v.isCurrent(p) {
			continue
		}
		it := &item{kind: kindVM, name: p.Name, move: v.vmMover(VM{Name: p.Name, home: v.from}), obstacle: v.directoryObstacle(p)}
		if p.Template {
			it.kind = kindTemplate
		}
		v.add(p.Folder, it)
	}
	for _, name := range slices.Sorted(maps.Keys(v.s.Groups)) {
		g := v.s.Groups[name]
		folder := v.m.Agent.Folder(v.from, g.Folder)
		switch {
		case g.Volume != v.from || v.explained[folder]:
		case g.Type == cluster.TypeVM:
			_, err := vm.Load(folder)
			v.add(folder, &item{kind: kindVM, name: name, move: v.vmMover(VM{Name: name}), obstacle: textOf(err)})
		default:
			v.add("", &item{kind: kindGroup, name: name, obstacle: catalog.NeededByGroup.With(name)})
		}
	}
}

// directoryObstacle asks the rules that the move itself will meet.
func (v *survey) directoryObstacle(p vm.Place) message.Text {
	if why := v.refusal(&pb.StorageMoveStart{Group: p.Name, To: v.to}); !why.IsZero() {
		return why
	}
	running := v.s.Groups[p.Name].GetDesire() == pb.Desire_DESIRE_STARTED
	settings := p.Settings
	if running {
		settings = settings.WithoutOwnMedia()
	}
	_, err := vm.NewHome(settings, p.Folder, v.m.Agent.Folder(v.to, p.Name), 0, running)
	return textOf(err)
}

// refusal returns why the database would refuse the move of a highly available VM now.
func (v *survey) refusal(start *pb.StorageMoveStart) message.Text {
	if v.s.Groups[start.Group] == nil {
		return message.Text{}
	}
	res := cluster.Try(v.s, &pb.Command{Kind: &pb.Command_StorageMoveStart{StorageMoveStart: start}})
	if res.Code == pb.Code_CODE_OK {
		return message.Text{}
	}
	return res.CodedMessage.Text(res.Message)
}

func (v *survey) addDisks() {
	for _, p := range v.places {
		for _, disk := range p.Disks {
			if v.m.VolumeOf(disk.Path) != v.from || !v.isCurrent(p) || agent.IsBelow(p.Folder, disk.Path) {
				continue
			}
			it := &item{kind: kindDisk, name: p.Name + "/" + filepath.Base(disk.Path), move: v.vmMover(VM{Name: p.Name, Disk: disk.Path})}
			path, err := p.PathOn(v.to, disk)
			it.obstacle = textOf(err)
			if err == nil {
				it.obstacle = v.refusal(&pb.StorageMoveStart{
					Group: p.Name, From: v.from, To: v.to, Disk: disk.Path, MovedDisk: path, Home: v.m.VolumeOf(p.Folder),
				})
			}
			v.add(filepath.Clean(disk.Path), it)
		}
	}
}

// vmMover returns the move of an item that is a VM's directory or disk. The cancellation of the drain cancels it.
func (d *Drain) vmMover(r VM) func(context.Context, func(int64)) error {
	return func(ctx context.Context, progress func(int64)) error {
		var move uint64
		r.To, r.Bandwidth = d.to, d.bandwidth
		r.begun = func(id uint64) { move = id }
		err := r.Move(ctx, d.m, func(u *apipb.StorageUpdate) error {
			if u.Done && !u.Moved {
				return message.Plain(u.Reason).Err()
			}
			if u.Copied > 0 {
				progress(u.Copied)
			}
			return nil
		})
		if err != nil && move != 0 && d.m.Agent.Claims.Cancelled(ctx) {
			// It is refused if the move has switched or ended.
			_, _ = d.m.Propose(context.WithoutCancel(ctx), cluster.StorageFailed(r.Name, move, catalog.AdministratorCancelled.With()))
		}
		return err
	}
}

// addUnexplained adds the entries of a directory that are neither an item nor Quorate's own bookkeeping.
func (v *survey) addUnexplained(dir string) error {
	entries, err := os.ReadDir(dir)
	for _, e := range entries {
		path := filepath.Join(dir, e.Name())
		switch {
		case v.explained[path], dir == v.root() && isBookkeeping(e):
		case e.IsDir() && dir == v.root() && v.isContainer(path):
			if inner := v.addUnexplained(path); !errors.Is(inner, fs.ErrNotExist) {
				err = errors.Join(err, inner)
			}
		default:
			name, _ := filepath.Rel(v.root(), path) // it is below
			v.add(path, &item{kind: kindFile, name: name, obstacle: catalog.NotMovedByDrain.With(path)})
		}
	}
	return err
}

// isBookkeeping reports whether an entry in the root of a volume has nothing that is worth keeping: the marks of a directory volume,
// the trash apart from its entries, and what a sweep removes.
func isBookkeeping(e fs.DirEntry) bool {
	return slices.Contains([]string{".quorate", "lost+found", trash.Dir}, e.Name()) || vm.IsSwept(e)
}

// isContainer reports whether a directory in the root of the volume only holds items.
func (v *survey) isContainer(path string) bool {
	name := filepath.Base(path)
	return path == v.m.Agent.MediaOn(v.from).Folder || name == agent.ReplicasFolder || strings.Contains(name, "@")
}
