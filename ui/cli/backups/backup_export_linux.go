package backups

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"
	"syscall"

	"connectrpc.com/connect"
	"github.com/jedib0t/go-pretty/v6/table"

	"quorate/cluster/api/apipb"
	"quorate/cluster/client"
	"quorate/internal/shell"
	"quorate/protection/export"
	"quorate/protection/store"
	"quorate/ui/cli/kit"
)

// openPoint opens a restore point in this process, with the user's permissions. The cluster only reports its
// location, so no request can make a node expose files, and the key never leaves this computer.
func openPoint(ctx context.Context, cl *client.Client, choice *pointChoice, arg string, since []string) (*store.Opened, error) {
	key, err := choice.key()
	if err != nil {
		return nil, err
	}
	find := func(c *apipb.BackupChoice) (*apipb.BackupPointInfo, error) {
		res, err := cl.Cluster.BackupShow(ctx, connect.NewRequest(&apipb.BackupShowRequest{Point: c}))
		if err != nil {
			return nil, err
		}
		return res.Msg, nil
	}
	p, err := find(choice.of(arg))
	if err != nil {
		return nil, err
	}
	for i, id := range since {
		earlier, err := find(&apipb.BackupChoice{Machine: p.Machine, Point: id, Target: p.Target})
		if err != nil {
			return nil, err
		}
		since[i] = earlier.Id
	}
	targets, err := backupTargets(ctx, cl)
	if err != nil {
		return nil, err
	}
	i := slices.IndexFunc(targets, func(t *apipb.BackupTargetInfo) bool { return t.Name == p.Target })
	if i < 0 {
		return nil, fmt.Errorf("the backup target %s has just been removed", p.Target)
	}
	which := store.Reading{Machine: cmp.Or(p.Directory, p.Machine), ID: p.Id, Identities: key}
	opened, err := store.New(store.Options{Dir: targets[i].Folder}).Open(ctx, which, since...)
	switch {
	case errors.Is(err, store.ErrNeedsKey):
		return nil, kit.NewStatusError(client.ExitRefused, kit.Sanitize(err.Error())+": name the file with --key-file")
	case errors.Is(err, store.ErrNoStore), errors.Is(err, os.ErrPermission):
		return nil, kit.NewStatusError(
			client.ExitRefused,
			kit.Sanitize(fmt.Sprintf("this computer cannot read %s (%v): run the command as root on a node", targets[i].Folder, err)),
		)
	}
	if err == nil {
		opened.Point.Machine = p.Machine
	}
	return opened, err
}

// shownDisk is a disk of a restore point that is exposed to other programs.
type shownDisk struct {
	Disk string `json:"disk"`
	Size int64  `json:"size"`
	// At is a file, or the URL of an NBD export.
	At string `json:"at"`
	// Changed lists the NBD meta contexts that report changed blocks.
	Changed []string `json:"changed,omitempty"`
}

// printDisks prints the locations of a restore point's disks. JSON output is a single line, so that scripts
// can wait for it.
func printDisks(a *kit.App, o *store.Opened, at func(name string) string, since []string) (first string, err error) {
	var disks []shownDisk
	g := kit.Grid{Head: table.Row{"Disk", "Size", "At"}}
	for _, image := range o.Images {
		d := shownDisk{Disk: image.Disk, Size: image.Size, At: at(image.Name)}
		for _, id := range since {
			if _, has := image.Changed[id]; has {
				d.Changed = append(d.Changed, "qemu:dirty-bitmap:"+id)
			}
		}
		disks, g.Rows = append(disks, d), append(g.Rows, kit.Row(d.Disk, kit.FormatSize(d.Size), d.At))
	}
	if a.WantsJSON() {
		return "", a.PrintJSONLine(map[string]any{"machine": o.Point.Machine, "point": o.Point.ID, "disks": kit.OrEmpty(disks)})
	}
	a.Printf("%s@%s\n", kit.Sanitize(o.Point.Machine), kit.Sanitize(o.Point.ID))
	a.PrintGrid(g)
	if len(disks) > 0 {
		first = disks[0].At
	}
	return first, nil
}

// showDisks implements `backup restore --files`.
func showDisks(ctx context.Context, a *kit.App, cl *client.Client, choice *pointChoice, arg string) error {
	o, err := openPoint(ctx, cl, choice, arg, nil)
	if err != nil {
		return err
	}
	defer o.Close()
	folder, err := os.MkdirTemp("", "quorate-point-")
	if err != nil {
		return err
	}
	unmount, err := export.Mount(folder, o.Images)
	if err != nil {
		return errors.Join(err, os.Remove(folder))
	}
	disk, err := printDisks(a, o, func(name string) string { return filepath.Join(folder, name+".raw") }, nil)
	if disk != "" {
		a.Printf("\nIn another terminal, attach a disk and mount one of its partitions:\n  losetup --find --show --read-only --partscan %s\n"+
			"Unmount it, detach it with `losetup -d`, and then press Ctrl-C here.\n", shell.Quote(disk))
	}
	if err == nil {
		<-ctx.Done()
	}
	return errors.Join(err, unmount(), os.Remove(folder))
}

func (c *cmdBackupExport) run(ctx context.Context, cl *client.Client, args []string) error {
	path, err := filepath.Abs(c.socket)
	if err != nil {
		return err
	}
	o, err := openPoint(ctx, cl, &c.point, args[0], c.since)
	if err != nil {
		return err
	}
	defer o.Close()
	before := syscall.Umask(0o177) // NBD has no authentication
	l, err := net.Listen("unix", path)
	syscall.Umask(before)
	if err != nil {
		return fmt.Errorf("%w: name a new file with a short path in --listen", err)
	}
	defer l.Close()
	if _, err := printDisks(c.app, o, func(name string) string { return "nbd+unix:///" + name + "?socket=" + path }, c.since); err != nil {
		return err
	}
	err = export.ServeNBD(ctx, l, o.Images)
	if ctx.Err() == nil {
		return err
	}
	return nil
}
