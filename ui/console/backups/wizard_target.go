package backups

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"quorate/cluster/api/apipb"
	"quorate/protection/backupkey"
	"quorate/ui/console/i18n"
	"quorate/ui/console/kit"
)

var addTarget = kit.Wizard{
	Title: "Add a backup target", Intro: "Every node must reach it, and write to it as root.", Back: kit.BackTo("/backups"), AsRoot: true,
	Fields: func(kit.Request, kit.Input) ([]kit.Field, error) {
		return []kit.Field{
			{
				Name: "directory", Label: "Place", Kind: "text", Must: true,
				Hint: "\\\\SERVER\\SHARE\\FOLDER or nfs://SERVER/PATH, which the nodes mount, or a directory that every node has at the same path.",
			},
			{Name: "name", Label: "Name", Hint: "Empty: the last part of the place.", Kind: "text"},
			{Name: "user", Label: "Account", Hint: "Only for an SMB share.", Kind: "text"},
			{Name: "password", Flag: "password-file", Label: "Password of the share", Hint: "Only for an SMB share.", Kind: "secret"},
		}, nil
	},
	Prepare: func(a kit.Request, in kit.Input) (kit.Plan, error) {
		r := &apipb.BackupTargetAddRequest{Directory: in.Get("directory"), Name: in.Get("name"), Settings: &apipb.BackupTargetSettings{}}
		user := in.Get("user")
		if user != "" {
			r.Settings.Login = &apipb.ShareLogin{User: user, Password: in.Secret("password")}
		}
		return kit.Plan{
			Title: a.T("Add %s?", r.Directory),
			Command: kit.Clusterctl("backup target add", r.Directory).With("--name", r.Name).With("--user", user).
				WithFile("--password-file", user != ""),
			Run: kit.Reporting(kit.Service.BackupTargetAdd, r, func(t *apipb.BackupTargetInfo) kit.Outcome {
				schedule := kit.Link{Path: "/wizard?do=schedule", Text: "Schedule backups"}
				return kit.Outcome{Text: i18n.Say("Every node reaches %s.", t.Name), Next: []kit.Link{schedule}}
			}),
		}, nil
	},
}

var setTargetLogin = kit.Wizard{
	Title: "Account of an SMB share", Intro: "A node tries it before it replaces the present one.", Back: kit.BackTo("/backups"), AsRoot: true,
	Fields: func(a kit.Request, in kit.Input) ([]kit.Field, error) {
		t, err := targetNamed(a, in.Get("target"))
		return []kit.Field{
			kit.SubjectField(in, "target"),
			{Name: "user", Label: "Account", Kind: "text", Must: true, Value: t.GetUser()},
			{Name: "password", Flag: "password-file", Label: "Password of the share", Kind: "secret", Must: true},
		}, err
	},
	Prepare: func(a kit.Request, in kit.Input) (kit.Plan, error) {
		login := &apipb.ShareLogin{User: in.Get("user"), Password: in.Secret("password")}
		r := &apipb.BackupTargetSetRequest{Name: in.Get("target"), Settings: &apipb.BackupTargetSettings{Login: login}}
		return kit.Plan{
			Title:   a.T("Change %s?", r.Name),
			Command: kit.Clusterctl("backup target set", r.Name).With("--user", login.User).WithFile("--password-file", true),
			Run:     kit.Calling(kit.Service.BackupTargetSet, r, kit.SettingsChanged),
		}, nil
	},
}

var protectTarget = kit.Wizard{
	Title: "Protect a backup target", Intro: "These settings apply to new restore points.",
	Back: kit.BackTo("/backups"), Edits: true, AsRoot: true,
	Fields: func(a kit.Request, in kit.Input) ([]kit.Field, error) {
		t, err := targetNamed(a, in.Get("target"))
		fields := []kit.Field{
			kit.SubjectField(in, "target"),
			{
				Name: "encrypt-to", Label: "Encrypt to the public keys", Kind: "lines", Value: strings.Join(t.GetEncryptTo(), "\n"),
				Hint: "One per line. Without a private key of one of them, nothing can be restored.",
			},
			kit.Tick(kit.Field{
				Name: "saved-key", Label: "Encrypt to a key that I have saved", Flag: "new-key",
				Hint: "Get one with the button Make a key. The last step asks for the content of its file.",
			}, false),
			kit.Tick(kit.Field{Name: "unencrypted", Label: "Accept copies in S3 that are not encrypted"}, t.GetUnencrypted()),
			kit.DurationField(kit.Field{Name: "hold", Label: "Nobody can remove them for"}, t.GetHoldMs()),
			kit.Tick(kit.Field{Name: "append-only", Label: "Never remove restore points"}, t.GetAppendOnly()),
			{Kind: "heading", Label: "Copies in S3", Hint: "Empty fields leave the copies as they are."},
			{Name: "archive", Label: "Bucket", Hint: "As in s3://BUCKET/PREFIX. The word none ends the copies.", Kind: "text"},
			{Name: "s3-endpoint", Label: "S3 server", Hint: "Empty: Amazon S3.", Kind: "text"},
			{Name: "s3-region", Label: "Region", Kind: "text"},
			{Name: "s3-access-key", Label: "Access key", Kind: "text"},
			{Name: "secret", Flag: "s3-secret-file", Label: "Secret key", Kind: "secret"},
		}
		if in.Ticked("saved-key") {
			fields = append(fields, kit.Field{Name: "key", Label: "Private key", Kind: "secret-lines", Must: true})
		}
		return fields, err
	},
	Prepare: func(a kit.Request, in kit.Input) (kit.Plan, error) {
		t, err := targetNamed(a, in.Get("target"))
		if err != nil {
			return kit.Plan{}, err
		}
		set, flags := &apipb.BackupTargetSettings{}, kit.Command{}
		switch keys := in.Lines("encrypt-to"); {
		case in.Ticked("saved-key"): // its file is pasted only in the last step, so the command has a placeholder
			flags = flags.WithList("--encrypt-to", append(keys, "PUBLIC-KEY"), "")
		case !slices.Equal(keys, t.EncryptTo):
			set.EncryptTo = keys
			if len(keys) == 0 {
				set.EncryptTo = []string{"none"}
			}
			flags = flags.WithList("--encrypt-to", keys, "none")
		}
		if on := in.Ticked("unencrypted"); on != t.Unencrypted {
			set.Unencrypted, flags = &on, flags.WithSwitch("--unencrypted", on)
		}
		if hold := in.Millis("hold"); hold != t.HoldMs {
			set.HoldMs, flags = &hold, flags.With("--hold", cmp.Or(kit.DurationOrEmpty(hold), "0"))
		}
		if on := in.Ticked("append-only"); on != t.AppendOnly {
			set.AppendOnly, flags = &on, flags.WithSwitch("--append-only", on)
		}
		if in.Get("archive")+in.Get("s3-endpoint")+in.Get("s3-region")+in.Get("s3-access-key") != "" {
			if in.Get("archive") == "" { // the settings of a bucket are replaced together
				return kit.Plan{}, kit.AtField("archive", i18n.Fault("%s: this field is required.", a.T("Bucket")))
			}
			s3 := &apipb.BackupArchive{
				Url: in.Get("archive"), Endpoint: in.Get("s3-endpoint"), Region: in.Get("s3-region"), AccessKey: in.Get("s3-access-key"),
				SecretKey: in.Secret("secret"),
			}
			set.Archive = s3
			flags = flags.With("--archive", s3.Url).With("--s3-endpoint", s3.Endpoint).With("--s3-region", s3.Region).
				With("--s3-access-key", s3.AccessKey).WithFile("--s3-secret-file", s3.SecretKey != "")
		}
		if len(flags) == 0 {
			return kit.Plan{}, kit.ErrNoChange
		}
		return kit.Plan{
			Title: a.T("Change %s?", t.Name), Command: kit.Clusterctl("backup target set", t.Name).And(flags),
			Run: func(ctx context.Context, api kit.Service, tell func(i18n.Phrase)) (_ kit.Outcome, err error) {
				if in.Ticked("saved-key") { // only a file that was saved can be pasted
					saved, err := backupkey.PublicOf(in.Secret("key"))
					if err != nil {
						return kit.Outcome{}, err
					}
					set.EncryptTo = append(in.Lines("encrypt-to"), saved...)
				}
				r := &apipb.BackupTargetSetRequest{Name: t.Name, Settings: set}
				return kit.Calling(kit.Service.BackupTargetSet, r, kit.SettingsChanged)(ctx, api, tell)
			},
		}, nil
	},
}

var makeKey = kit.Wizard{
	Title: "Make a key", Intro: "A key encrypts the restore points of a target. The cluster does not keep it.", Back: kit.BackTo("/backups"),
	Prepare: func(a kit.Request, _ kit.Input) (kit.Plan, error) {
		return kit.Plan{
			Title: a.T("Make a key"), Command: kit.Clusterctl("backup key", "backup.key"),
			Run: func(context.Context, kit.Service, func(i18n.Phrase)) (kit.Outcome, error) {
				file, _, err := backupkey.New()
				return kit.Outcome{
					Text:     i18n.Say("Save the file in two places away from the nodes. Then use it under Protection of a target."),
					Download: &kit.Download{Name: "backup.key", Data: []byte(file)},
				}, err
			},
		}, nil
	},
}
