package console

import (
	"context"
	"slices"
	"strings"

	"connectrpc.com/connect"

	"quorate/cluster/api/apipb"
	"quorate/internal/quantity"
	"quorate/internal/shell"
)

type mediaView struct {
	list[mediaRow]
	Notes   []string // places that cannot be read
	Changes bool     // the user may upload and remove images
	Volumes []option
	Uploads []*apipb.UploadInfo // unfinished ones
}

type mediaRow struct {
	*apipb.MediumInfo
	// Links lead to the wizards that use or remove the image.
	Links []link
}

func mediaPage(a viewRequest) error {
	res, err := message(a.api.MediaList(a.ctx, connect.NewRequest(&apipb.MediaListRequest{})))
	if err != nil {
		return err
	}
	v := &mediaView{Notes: res.Notes, Changes: a.Administers() && !a.Status.Stale, Volumes: volumesOf(a)}
	rows := make([]mediaRow, len(res.Media))
	for i, m := range res.Media {
		rows[i].MediumInfo = m
	}
	v.list = listed(a, rows, func(m mediaRow) []string { return append([]string{m.Name, m.Kind, m.Volume}, m.Machines...) })
	for i, m := range v.Rows {
		name, links := escape(libraryName(res.Media, m.MediumInfo)), &v.Rows[i].Links
		if isISO(m.Kind) && a.AdministersSomeVM() && !a.Status.Stale {
			*links = append(*links, link{"/wizard?do=machine&iso=" + name, a.T("New VM")})
		}
		if isImportable(m.Kind) && v.Changes {
			*links = append(*links, link{"/wizard?do=import&files=" + name, a.T("Import")})
		}
		if len(m.Machines) == 0 && v.Changes {
			*links = append(*links, link{"/wizard?do=media-remove&path=" + escape(m.Path), a.T("Delete")})
		}
	}
	if v.Changes {
		if v.Uploads, err = a.unfinishedUploads(); err != nil {
			v.Notes = append(v.Notes, plain(a.Lang, err))
		}
	}
	a.Health, a.View = health{Sign: "well", Title: a.T("Media")}, v
	return nil
}

func (a viewRequest) unfinishedUploads() ([]*apipb.UploadInfo, error) {
	ctx, cancel := context.WithTimeout(a.ctx, partTime)
	defer cancel()
	res, err := message(a.console.uploadClient(a.User).UploadList(ctx, connect.NewRequest(&apipb.UploadListRequest{})))
	return res.GetUploads(), err
}

var removeMedium = wizard{
	title: "Delete an image", intro: "The image does not go to the trash.", back: backTo("/media"),
	fields: func(_ viewRequest, in input) ([]field, error) { return []field{carried(in, "path")}, nil },
	prepare: func(a viewRequest, in input) (plan, error) {
		library, err := a.mediaLibrary()
		if err != nil {
			return plan{}, err
		}
		i := slices.IndexFunc(library, func(m *apipb.MediumInfo) bool { return m.Path == in.get("path") })
		if i < 0 {
			return plan{}, fault("there is no image %q", in.get("path"))
		}
		m := library[i]
		return plan{
			Title: a.T("Delete %s?", m.Name), Command: command("media remove", shell.Quote(m.Path)),
			Facts: []fact{{a.T("Volume"), m.Volume}, {a.T("Size"), quantity.Text(m.Size)}, {a.T("Used by"), strings.Join(m.Machines, ", ")}},
			run:   calling(service.MediaRemove, &apipb.MediaRemoveRequest{Name: m.Path}, say("%s was deleted.", m.Name)),
		}, nil
	},
}

var discardUpload = wizard{
	title: "Discard an upload", intro: "What was received is deleted. Otherwise that happens a day after the last data.",
	back: backTo("/media"),
	fields: func(_ viewRequest, in input) ([]field, error) {
		return []field{carried(in, "id"), carried(in, "volume")}, nil
	},
	prepare: func(a viewRequest, in input) (plan, error) {
		all, err := a.unfinishedUploads()
		if err != nil {
			return plan{}, err
		}
		i := slices.IndexFunc(all, func(u *apipb.UploadInfo) bool { return u.Id == in.get("id") && u.Volume == in.get("volume") })
		if i < 0 {
			return plan{}, fault("there is no such upload: it has been finished or discarded")
		}
		u := all[i]
		return plan{
			Title: a.T("Discard the upload of %s?", u.Name), Command: "# " + a.T("There is no command for this."),
			Facts: []fact{{a.T("User"), u.By}, {a.T("Size"), a.T("%s of %s are uploaded.", quantity.Text(u.Received), quantity.Text(u.Size))}},
			run: func(ctx context.Context, _ service, _ func(phrase)) (outcome, error) {
				_, err := a.console.uploadClient(a.User).UploadCancel(ctx, connect.NewRequest(&apipb.UploadCancelRequest{Id: u.Id, Volume: u.Volume}))
				return outcome{Text: say("The upload of %s was discarded.", u.Name)}, err
			},
		}, nil
	},
}
