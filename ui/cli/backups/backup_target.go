package backups

import (
	"cmp"
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"connectrpc.com/connect"
	"github.com/jedib0t/go-pretty/v6/table"
	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
	"google.golang.org/protobuf/proto"

	"quorate/cluster/api/apipb"
	"quorate/cluster/client"
	"quorate/protection/backupkey"
	"quorate/protection/schedule"
	"quorate/ui/cli/kit"
)

type nounBackupTarget struct{ app *kit.App }

func (n nounBackupTarget) Command() *cobra.Command {
	return kit.Noun("target", "Choose where backups are stored",
		"A backup target is a directory that every node has at the same path, or an NFS export.",
		"  clusterctl backup target add /mnt/backup",
		&cmdBackupTargetList{n.app}, &cmdBackupTargetAdd{app: n.app}, &cmdBackupTargetSet{app: n.app}, &cmdBackupTargetRemove{n.app})
}

func backupTargets(ctx context.Context, c *client.Client) ([]*apipb.BackupTargetInfo, error) {
	res, err := c.Cluster.BackupTargetList(ctx, connect.NewRequest(&apipb.BackupTargetListRequest{}))
	if err != nil {
		return nil, err
	}
	return res.Msg.Targets, nil
}

func completeTargets(a *kit.App) cobra.CompletionFunc {
	const only = cobra.ShellCompDirectiveNoFileComp
	return a.CompleteFromCluster(only, only|cobra.ShellCompDirectiveError, func(ctx context.Context, c *client.Client) ([]string, error) {
		all, err := backupTargets(ctx, c)
		return kit.Map(all, (*apipb.BackupTargetInfo).GetName), err
	})
}

func printBackupTargets(a *kit.App, targets ...*apipb.BackupTargetInfo) {
	g := kit.Grid{Head: table.Row{"Name", "Directory", "Free", "At once", "Bandwidth", "Compression", "Protection", "State"}}
	for _, t := range targets {
		var protection []string
		if len(t.EncryptTo) > 0 {
			protection = append(protection, "encrypted")
		}
		if hold := time.Duration(t.HoldMs) * time.Millisecond; hold > 0 {
			protection = append(protection, "held for "+schedule.EveryText(hold))
		}
		if t.AppendOnly {
			protection = append(protection, "append-only")
		}
		if t.Archive != "" {
			protection = append(protection, "copied to "+t.Archive)
		}
		free, limit := "", ""
		if t.Fault == "" {
			free = kit.FormatSize(t.Free) + " of " + kit.FormatSize(t.Size)
		}
		if t.Bandwidth > 0 {
			limit = kit.FormatSize(int64(t.Bandwidth)) + "/s"
		}
		compression := ""
		if t.Compress {
			compression = "zstd"
		}
		g.Rows = append(g.Rows,
			kit.Row(t.Name, t.Directory, free, t.AtOnce, limit, compression, kit.CommaList(protection), cmp.Or(t.Fault, "ok")))
	}
	a.PrintGrid(g)
}

func printBackupTarget(a *kit.App, res *connect.Response[apipb.BackupTargetInfo], err error) error {
	if err != nil {
		return err
	}
	if a.WantsJSON() {
		return a.PrintJSON(kit.MessageJSON(res.Msg))
	}
	printBackupTargets(a, res.Msg)
	return nil
}

type cmdBackupTargetList struct{ app *kit.App }

func (c *cmdBackupTargetList) Command() *cobra.Command {
	return &cobra.Command{
		Use: "list", Short: "List the backup targets", Args: cobra.NoArgs,
		Long:    "Lists the backup targets, with their free space as seen by the responding node.",
		Example: "  clusterctl backup target list",
		RunE: c.app.SingleRequest(func(ctx context.Context, cl *client.Client, _ []string) error {
			all, err := backupTargets(ctx, cl)
			if err != nil {
				return err
			}
			if c.app.WantsJSON() {
				return c.app.PrintJSON(kit.Map(all, kit.MessageJSON))
			}
			printBackupTargets(c.app, all...)
			return nil
		}),
	}
}

// targetSettings are the flags of `backup target add` and `set`.
type targetSettings struct {
	flags              *pflag.FlagSet
	bandwidth          kit.SizeValue
	atOnce             uint32
	encryptTo          []string
	hold               time.Duration
	appendOnly         bool
	compress           bool
	unencrypted        bool
	newKey             string
	archive            apipb.BackupArchive
	secretFile         string
	user, passwordFile string
}

func (s *targetSettings) add(cmd *cobra.Command) {
	f := cmd.Flags()
	s.flags = f
	f.Var(kit.RateValue{SizeValue: &s.bandwidth}, "bandwidth", "limit for each backup in `bytes` per second, as in 100MiB; 0: none")
	f.Uint32Var(&s.atOnce, "at-once", 0, "`number` of VMs that a node backs up concurrently (default 2)")
	f.StringSliceVar(&s.encryptTo, "encrypt-to", nil, "public `keys` to encrypt new restore points to, or none (see backup key)")
	f.StringVar(&s.newKey, "new-key", "", "write a new private key to this `file`, and encrypt to it; nothing can be restored without it")
	f.BoolVar(&s.unencrypted, "unencrypted", false, "accept that the archive, and the keys of TPMs, are not encrypted")
	cmd.MarkFlagsMutuallyExclusive("new-key", "encrypt-to")
	cmd.MarkFlagsMutuallyExclusive("new-key", "unencrypted")
	f.DurationVar(&s.hold, "hold", 0, "`time` during which a new restore point cannot be removed, as in 30d")
	f.BoolVar(&s.appendOnly, "append-only", false, "never remove restore points; for shares that forbid deletion")
	f.BoolVar(&s.compress, "compress", true, "compress new restore points; --compress=false for storage that deduplicates")
	f.StringVar(&s.archive.Url, "archive", "", "`URL` of a bucket that gets a copy of each restore point, as in s3://BUCKET/PREFIX, or none")
	f.StringVar(&s.archive.Endpoint, "s3-endpoint", "", "`URL` of the S3 server (default: Amazon S3)")
	f.StringVar(&s.archive.Region, "s3-region", "", "S3 `region`")
	f.StringVar(&s.archive.AccessKey, "s3-access-key", "", "S3 access `key`")
	f.StringVar(&s.secretFile, "s3-secret-file", "", "`file` with the S3 secret key")
	f.StringVar(&s.user, "user", "", "`account` for an SMB share: USER, DOMAIN\\USER or USER@DOMAIN")
	f.StringVar(&s.passwordFile, "password-file", "", "`file` with the password of that account")
	kit.CompleteFlag(cmd, "user", cobra.NoFileCompletions)
	for _, flag := range []string{"bandwidth", "at-once", "encrypt-to", "hold", "archive", "s3-endpoint", "s3-region", "s3-access-key"} {
		kit.CompleteFlag(cmd, flag, cobra.NoFileCompletions)
	}
}

func (s *targetSettings) given() (out *apipb.BackupTargetSettings, err error) {
	out = &apipb.BackupTargetSettings{EncryptTo: s.encryptTo}
	if s.archive.Url != "" {
		out.Archive = &s.archive
	} else if proto.Size(&s.archive) > 0 || s.secretFile != "" {
		return nil, kit.UsageError("the --s3-... flags require --archive: give them all together")
	}
	if s.passwordFile != "" {
		out.Login = &apipb.ShareLogin{User: s.user}
		if out.Login.Password, err = kit.ReadSecretFile(s.passwordFile); err != nil {
			return nil, err
		}
	} else if s.user != "" {
		return nil, kit.UsageError("--user needs --password-file")
	}
	if s.secretFile != "" {
		s.archive.SecretKey, err = kit.ReadSecretFile(s.secretFile)
	}
	if s.flags.Changed("bandwidth") {
		out.Bandwidth = new(uint64(s.bandwidth))
	}
	if s.flags.Changed("at-once") {
		out.AtOnce = &s.atOnce
	}
	if s.flags.Changed("hold") {
		out.HoldMs = new(s.hold.Milliseconds())
	}
	if s.flags.Changed("append-only") {
		out.AppendOnly = &s.appendOnly
	}
	if s.flags.Changed("compress") {
		out.Compress = &s.compress
	}
	if s.flags.Changed("unencrypted") {
		out.Unencrypted = &s.unencrypted
	}
	if s.newKey != "" && err == nil {
		var public string
		public, err = writeNewKey(s.newKey)
		out.EncryptTo = []string{public}
	}
	return out, err
}

// settleKey removes the new key of a preview, or one that the cluster has refused, so that the command can be repeated. After other
// errors it may be in use.
func (s *targetSettings) settleKey(a *kit.App, failure error) {
	refusals := []connect.Code{connect.CodeInvalidArgument, connect.CodeFailedPrecondition, connect.CodeNotFound, connect.CodePermissionDenied}
	switch {
	case s.newKey == "":
	case a.Check, failure != nil && slices.Contains(refusals, connect.CodeOf(failure)):
		_ = os.Remove(s.newKey) // the next attempt names a file that remains
	default:
		a.Warn("nothing can be restored without %s. Keep copies of it, away from the nodes.", s.newKey)
	}
}

type cmdBackupTargetAdd struct {
	app      *kit.App
	name     string
	settings targetSettings
}

func (c *cmdBackupTargetAdd) Command() *cobra.Command {
	cmd := &cobra.Command{
		Use: "add DIRECTORY", Short: "Add a backup target", Args: cobra.ExactArgs(1),
		Long: `Adds a directory as a backup target. Every node must have it at the same path. Alternatively, name
an SMB share as smb://SERVER/SHARE/PATH with its account, or an NFS version 4 export as
nfs://SERVER/PATH, and the nodes mount it themselves. Restore points that are already there can be
restored, even if another cluster created them.

Only root on a node, or an owner, can add a target.`,
		Example: `  clusterctl backup target add /mnt/backup
  clusterctl backup target add smb://nas.example.com/backup --user quorate --password-file password.txt
  clusterctl backup target add nfs://nas.example.com/backup --name vault --bandwidth 100MiB --hold 30d`,
		RunE: c.app.SingleRequest(func(ctx context.Context, cl *client.Client, args []string) (err error) {
			req := &apipb.BackupTargetAddRequest{Name: c.name, Directory: args[0]}
			if req.Settings, err = c.settings.given(); err != nil {
				return err
			}
			if args[0] != "" && !strings.Contains(args[0], ":") && !strings.HasPrefix(args[0], `\\`) && !c.app.IsRemote() {
				if req.Directory, err = filepath.Abs(args[0]); err != nil {
					return err
				}
			}
			res, err := cl.Cluster.BackupTargetAdd(ctx, connect.NewRequest(req))
			c.settings.settleKey(c.app, err)
			return printBackupTarget(c.app, res, err)
		}),
	}
	cmd.Flags().StringVar(&c.name, "name", "", "`name` of the target (default: the last part of the directory)")
	kit.CompleteFlag(cmd, "name", cobra.NoFileCompletions)
	c.settings.add(cmd)
	return cmd
}

type cmdBackupTargetSet struct {
	app      *kit.App
	settings targetSettings
}

func (c *cmdBackupTargetSet) Command() *cobra.Command {
	cmd := &cobra.Command{
		Use: "set NAME", Short: "Change a backup target", Args: cobra.ExactArgs(1),
		Long: `Changes the settings of a target for backups that begin from now on. Only root on a node can use
--encrypt-to, --hold, --append-only and --archive.`,
		Example:           "  clusterctl backup target set backup --bandwidth 50MiB --at-once 1",
		ValidArgsFunction: kit.FirstArgOnly(completeTargets(c.app)),
		RunE: c.app.SingleRequest(func(ctx context.Context, cl *client.Client, args []string) error {
			settings, err := c.settings.given()
			if err != nil {
				return err
			}
			req := &apipb.BackupTargetSetRequest{Name: args[0], Settings: settings}
			if proto.Size(req.Settings) == 0 {
				return kit.UsageError("name a setting: --bandwidth, --at-once, --compress, --encrypt-to, --hold, --append-only or --archive")
			}
			res, err := cl.Cluster.BackupTargetSet(ctx, connect.NewRequest(req))
			c.settings.settleKey(c.app, err)
			return printBackupTarget(c.app, res, err)
		}),
	}
	c.settings.add(cmd)
	return cmd
}

type cmdBackupTargetRemove struct{ app *kit.App }

func (c *cmdBackupTargetRemove) Command() *cobra.Command {
	return &cobra.Command{
		Use: "remove NAME", Short: "Remove a backup target", Args: cobra.ExactArgs(1),
		Long: `Removes a target from the cluster and cancels backups to it. The restore points remain in its
directory.`,
		Example:           "  clusterctl backup target remove backup",
		ValidArgsFunction: kit.FirstArgOnly(completeTargets(c.app)),
		RunE: c.app.SingleRequest(func(ctx context.Context, cl *client.Client, args []string) error {
			if _, err := cl.Cluster.BackupTargetRemove(ctx, connect.NewRequest(&apipb.BackupTargetRemoveRequest{Name: args[0]})); err != nil {
				return err
			}
			if c.app.WantsJSON() {
				return c.app.PrintJSON(map[string]string{"removed": args[0]})
			}
			c.app.Printf("%s is no longer a backup target. Its restore points were not deleted.\n", kit.Sanitize(args[0]))
			return nil
		}),
	}
}

type cmdBackupKey struct{ app *kit.App }

func (c *cmdBackupKey) Command() *cobra.Command {
	return &cobra.Command{
		Use: "key FILE", Short: "Generate a key for encrypted backups", Args: cobra.ExactArgs(1),
		Long: `Writes a new private key to a file and prints the public key for --encrypt-to. The nodes need only
the public key to create backups. Store the file safely, away from the nodes: without it, nobody
can restore the encrypted backups.

The key is an age key, as generated by age-keygen. The command does not need a cluster.`,
		Example: "  clusterctl backup key backup.key",
		RunE: func(_ *cobra.Command, args []string) error {
			c.app.Started = true
			if err := c.app.RefuseCheck(); err != nil {
				return err
			}
			public, err := writeNewKey(args[0])
			if err != nil {
				return err
			}
			if c.app.WantsJSON() {
				return c.app.PrintJSON(map[string]string{"file": args[0], "public_key": public})
			}
			c.app.Printf("The private key is in %s. Encrypt to it with:\n  clusterctl backup target set NAME --encrypt-to %s\n",
				kit.Sanitize(args[0]), public)
			return nil
		},
	}
}

// writeNewKey writes a private key durably to a new file, and returns its public key.
func writeNewKey(path string) (public string, err error) {
	text, public, err := backupkey.New()
	if err != nil {
		return "", err
	}
	f, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if errors.Is(err, fs.ErrExist) {
		return "", kit.NewStatusError(
			client.ExitRefused, kit.Sanitize(path)+" already exists and may contain a key that backups depend on: choose another file",
		)
	} else if err != nil {
		return "", err
	}
	_, err = f.WriteString(text)
	if err := errors.Join(err, f.Sync(), f.Close()); err != nil {
		return "", errors.Join(err, os.Remove(path))
	}
	return public, nil
}

type cmdBackupFetch struct {
	app   *kit.App
	point pointChoice
	list  bool
}

func (c *cmdBackupFetch) Command() *cobra.Command {
	cmd := &cobra.Command{
		Use: "fetch MACHINE[@POINT]", Short: "Fetch a restore point from an S3 archive", Args: cobra.ExactArgs(1),
		Long: `Copies a restore point (by default the latest) from a target's archive back to the target, from
where it can be restored. The target must not contain restore points of the VM. If it does, add an
empty directory as another target with the same --archive.`,
		Example:           "  clusterctl backup fetch vWS08-SQL01 --list\n  clusterctl backup fetch vWS08-SQL01@20261224-220004-17",
		ValidArgsFunction: kit.FirstArgOnly(c.app.CompleteFromStatus(kit.VMNames)),
		RunE: c.app.LongRunning(func(ctx context.Context, cl *client.Client, args []string) error {
			res, err := cl.Cluster.BackupFetch(ctx, connect.NewRequest(&apipb.BackupFetchRequest{Point: c.point.of(args[0]), List: c.list}))
			switch {
			case err != nil:
				return err
			case c.app.WantsJSON() && c.list:
				return c.app.PrintJSON(kit.OrEmpty(res.Msg.Archived))
			case c.app.WantsJSON():
				return c.app.PrintJSON(kit.MessageJSON(res.Msg.Point))
			case c.list:
				c.app.PrintGrid(kit.Grid{Head: table.Row{"Point"}, Rows: kit.Map(res.Msg.Archived, func(id string) table.Row { return kit.Row(id) })})
			default:
				c.app.Printf("%s is in %s.\n", pointName(res.Msg.Point), kit.Sanitize(res.Msg.Point.GetTarget()))
			}
			return nil
		}),
	}
	addTargetFlag(c.app, cmd, &c.point.target, "the only one")
	cmd.Flags().BoolVar(&c.list, "list", false, "only list the VM's restore points in the archive")
	return cmd
}
