package media

import (
	"context"
	"slices"
	"strings"

	"connectrpc.com/connect"

	"quorate/cluster/api/apipb"
	"quorate/internal/message"
	"quorate/ui/console/i18n"
	"quorate/ui/console/kit"
)

type mediaView struct {
	kit.List[*apipb.MediumInfo]
	Library kit.Panel
	Volumes []kit.Option
	Uploads []*apipb.UploadInfo // unfinished ones
}

func mediaPage(a kit.Request) error {
	res, err := kit.Message(a.API.MediaList(a.Ctx, connect.NewRequest(&apipb.MediaListRequest{})))
	if err != nil {
		return err
	}
	v := &mediaView{Volumes: kit.VolumesOf(a), Library: kit.Panel{
		ID: "library", Title: a.T("Images"), Columns: a.Headings("Name", "Kind", "Size", "Volume", "Used by"), Empty: a.T("There are none."),
		Search: a.T("Name, kind, volume or VM"),
	}}
	for _, note := range res.Notes { // places that cannot be read
		v.Library.Faults = append(v.Library.Faults, a.ReportedText(message.Plain(note)))
	}
	v.List = kit.Listed(a, res.Media, func(m *apipb.MediumInfo) []string { return append([]string{m.Name, m.Kind, m.Volume}, m.Machines...) })
	for _, m := range v.Rows {
		v.Library.Rows = append(v.Library.Rows, mediumRow(a, m, libraryName(res.Media, m)))
	}
	if a.Administers() && !a.Status.Stale {
		if v.Uploads, err = unfinishedUploads(a); err != nil {
			v.Library.Faults = append(v.Library.Faults, i18n.ErrorText(a.Lang, err))
		}
	}
	a.Health, a.View = kit.Health{Sign: "volume", Title: a.T("Media")}, v
	return nil
}

// mediumRow takes the name by which forms offer the image.
func mediumRow(a kit.Request, m *apipb.MediumInfo, name string) kit.PanelRow {
	users := kit.TextCell(a.SomeOf(m.Machines))
	if len(m.Machines) == 1 {
		users = a.NameCell(m.Machines[0])
	}
	row := kit.PanelRow{
		ID: m.Path, Cells: []kit.PanelCell{kit.TextCell(m.Name), kit.TextCell(m.Kind), kit.SizeCell(m.Size), kit.TextCell(m.Volume), users},
	}
	if IsISO(m.Kind) {
		row.Buttons = append(row.Buttons, a.Opener("machine", a.T("New VM"), "iso", name))
	}
	if IsImportable(m.Kind) {
		row.Buttons = append(row.Buttons, a.Opener("import", a.T("Import"), "files", name))
	}
	if len(m.Machines) == 0 {
		row.Buttons = append(row.Buttons, a.Opener("media-remove", a.T("Delete"), "path", m.Path))
	}
	return row
}

func unfinishedUploads(a kit.Request) ([]*apipb.UploadInfo, error) {
	ctx, cancel := context.WithTimeout(a.Ctx, kit.PartTime)
	defer cancel()
	res, err := kit.Message(uploadClient(a.Server, a.User).UploadList(ctx, connect.NewRequest(&apipb.UploadListRequest{})))
	return res.GetUploads(), err
}

var removeMedium = kit.Wizard{
	Title: "Delete an image", Intro: "The image does not go to the trash.", Back: kit.BackTo("/media"),
	Fields: func(_ kit.Request, in kit.Input) ([]kit.Field, error) {
		return []kit.Field{kit.Carried(in, "path")}, nil
	},
	Prepare: func(a kit.Request, in kit.Input) (kit.Plan, error) {
		library, err := Library(a)
		if err != nil {
			return kit.Plan{}, err
		}
		i := slices.IndexFunc(library, func(m *apipb.MediumInfo) bool { return m.Path == in.Get("path") })
		if i < 0 {
			return kit.Plan{}, i18n.Fault("there is no image %q", in.Get("path"))
		}
		m := library[i]
		return kit.Plan{
			Title: a.T("Delete %s?", m.Name), Command: kit.Clusterctl("media remove", m.Path),
			Facts: []kit.Fact{
				{Name: a.T("Volume"), Text: m.Volume},
				{Name: a.T("Size"), Text: message.SizeText(m.Size)},
				{Name: a.T("Used by"), Text: strings.Join(m.Machines, ", ")},
			},
			Run: kit.Calling(kit.Service.MediaRemove, &apipb.MediaRemoveRequest{Name: m.Path}, i18n.Say("%s was deleted.", m.Name)),
		}, nil
	},
}

var discardUpload = kit.Wizard{
	Title: "Discard an upload", Intro: "What was received is deleted. Otherwise that happens a day after the last data.",
	Back: kit.BackTo("/media"),
	Fields: func(_ kit.Request, in kit.Input) ([]kit.Field, error) {
		return []kit.Field{kit.Carried(in, "id"), kit.Carried(in, "volume")}, nil
	},
	Prepare: func(a kit.Request, in kit.Input) (kit.Plan, error) {
		all, err := unfinishedUploads(a)
		if err != nil {
			return kit.Plan{}, err
		}
		i := slices.IndexFunc(all, func(u *apipb.UploadInfo) bool { return u.Id == in.Get("id") && u.Volume == in.Get("volume") })
		if i < 0 {
			return kit.Plan{}, i18n.Fault("there is no such upload: it has been finished or discarded")
		}
		u := all[i]
		return kit.Plan{
			Title:   a.T("Discard the upload of %s?", u.Name),
			Command: kit.Clusterctl("media discard", u.Name).With("--volume", u.Volume).With("--user", u.By),
			Facts: []kit.Fact{
				{Name: a.T("User"), Text: u.By},
				{Name: a.T("Size"), Text: a.T("%s of %s are uploaded.", message.SizeText(u.Received), message.SizeText(u.Size))},
			},
			Run: func(ctx context.Context, _ kit.Service, _ func(i18n.Phrase)) (kit.Outcome, error) {
				_, err := uploadClient(a.Server, a.User).UploadCancel(ctx, connect.NewRequest(&apipb.UploadCancelRequest{Id: u.Id, Volume: u.Volume}))
				return kit.Outcome{Text: i18n.Say("The upload of %s was discarded.", u.Name)}, err
			},
		}, nil
	},
}
