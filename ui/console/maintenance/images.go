package maintenance

import (
	"context"
	"slices"
	"time"

	"connectrpc.com/connect"

	"quorate/cluster/api/apipb"
	"quorate/cluster/rules/imageplan"
	"quorate/ui/console/i18n"
	"quorate/ui/console/kit"
	"quorate/ui/console/servers"
)

// imageNodes returns the nodes that were installed from the ISO, and packageNodes the others.
func imageNodes(s *apipb.StatusResponse) (names []string) {
	for _, n := range s.Nodes {
		if n.Image != nil {
			names = append(names, n.Name)
		}
	}
	return names
}

func packageNodes(s *apipb.StatusResponse) (names []string) {
	for _, n := range s.Nodes {
		if n.Image == nil {
			names = append(names, n.Name)
		}
	}
	return names
}

// unlessAll returns no names for all nodes, so that the cluster chooses their order.
func unlessAll(s *apipb.StatusResponse, names []string) []string {
	if len(names) == len(s.Nodes) {
		return nil
	}
	return names
}

// uploadedImage returns the verified upload of this node.
func uploadedImage(a kit.Request) (*apipb.ImageUpload, error) {
	upload, err := kit.Message(applianceClient(a.Server, a.User).ImageUploadShow(a.Ctx, connect.NewRequest(&apipb.ImageUploadShowRequest{})))
	if err == nil && upload.Image == nil {
		err = i18n.Fault("this node has no update file: upload one first")
	}
	return upload, err
}

func imagesPanel(a kit.Request) kit.Panel {
	p := kit.Panel{ID: "images", Title: a.T("System images"), Columns: a.Headings("Node", "System image", "Age", "Previous image")}
	for _, n := range a.Status.Nodes {
		if n.Image == nil {
			continue
		}
		age := max(0, time.Since(time.UnixMilli(n.Image.BuiltMs)))
		days := kit.TextCell(a.T("%s d", kit.NumberCell(int(age.Hours())/24).Text))
		if age > imageplan.MaxAge {
			days.Sign = "risk"
		}
		cells := []kit.PanelCell{a.NameCell(n.Name), servers.ImageCell(n.Image), days, servers.ImageCell(n.PreviousImage)}
		p.Rows = append(p.Rows, kit.PanelRow{ID: n.Name, Cells: cells})
	}
	if a.Status.Update != nil {
		return p
	}
	if _, err := uploadedImage(a); err == nil {
		p.Buttons = append(p.Buttons, a.Opener("image-install", a.T("Install the uploaded image")))
	}
	p.Buttons = append(p.Buttons, a.Opener("image-url", a.T("Install from a URL")))
	if slices.ContainsFunc(a.Status.Nodes, func(n *apipb.NodeInfo) bool { return n.PreviousImage != nil }) {
		p.Buttons = append(p.Buttons, a.Opener("image-previous", a.T("Go back to the previous image")))
	}
	return p
}

var imageIntro = i18n.Say("One node after another is drained and restarted. A node that fails its tests returns to its old image.").Text

func imageFields(a kit.Request, _ kit.Input) ([]kit.Field, error) {
	force := ForceField(a)
	if len(a.Status.Nodes) == 1 {
		force.Value = "save"
	}
	limit := kit.Field{Name: "limit", Label: "Time for a node's tests", Must: true, Advanced: true}
	return []kit.Field{force, kit.DurationField(limit, imageplan.DefaultLimit.Milliseconds())}, nil
}

func imagePlan(a kit.Request, in kit.Input, title string, command kit.Command, r *apipb.UpdateRunRequest) kit.Plan {
	r.Force, r.Nodes = in.Get("force"), unlessAll(a.Status, imageNodes(a.Status))
	if limit := in.Millis("limit"); limit != imageplan.DefaultLimit.Milliseconds() {
		r.LimitMs = limit
		command = command.With("--limit", kit.DurationValue(limit))
	}
	p := updatePlan(title, command, r)
	if len(a.Status.Nodes) == 1 {
		p.Warning = a.T("This is the only node, so its VMs and this console are unavailable while it restarts.")
	}
	start := p.Run
	p.Run = func(ctx context.Context, api kit.Service, tell func(i18n.Phrase)) (kit.Outcome, error) {
		if !r.PreviousImage {
			tell(i18n.Say("Each node gets the update file, and verifies it."))
		}
		end, err := start(ctx, api, tell)
		end.Next = []kit.Link{{Path: "/updates", Text: a.T("Updates")}}
		return end, err
	}
	return p
}

var installImage = kit.Wizard{
	Title: "Install the uploaded image", Intro: imageIntro, Back: kit.BackTo("/updates"), AsRoot: true,
	Fields: func(a kit.Request, in kit.Input) ([]kit.Field, error) {
		upload, err := uploadedImage(a)
		if err != nil {
			return nil, err
		}
		fields, err := imageFields(a, in)
		return append(fields, kit.Field{Name: "upload", Kind: "hidden", Value: upload.Id}), err
	},
	Prepare: func(a kit.Request, in kit.Input) (kit.Plan, error) {
		upload, err := uploadedImage(a)
		if err != nil {
			return kit.Plan{}, err
		}
		r := &apipb.UpdateRunRequest{ImageUpload: in.Get("upload")} // the cluster refuses it if another file has replaced the one shown
		p := imagePlan(a, in, a.T("Install the image %s?", upload.Image.Version), kit.Clusterctl("update run").With("--image", "FILE"), r)
		p.Facts = []kit.Fact{{Name: a.T("System image"), Text: servers.ImageCell(upload.Image).Detail}}
		return p, nil
	},
}

var installImageFromURL = kit.Wizard{
	Title: "Install from a URL", Intro: imageIntro, Back: kit.BackTo("/updates"), AsRoot: true,
	Fields: func(a kit.Request, in kit.Input) ([]kit.Field, error) {
		fields, err := imageFields(a, in)
		return append([]kit.Field{{Name: "url", Flag: "image", Label: "URL of the update file", Kind: "text", Must: true}}, fields...), err
	},
	Prepare: func(a kit.Request, in kit.Input) (kit.Plan, error) {
		command := kit.Clusterctl("update run").With("--image", "URL") // the command is recorded, and the URL may contain a token
		return imagePlan(a, in, a.T("Install from a URL"), command, &apipb.UpdateRunRequest{ImageUrl: in.Get("url")}), nil
	},
}

var installPreviousImage = kit.Wizard{
	Title: "Go back to the previous image", Intro: imageIntro, Back: kit.BackTo("/updates"), AsRoot: true, Fields: imageFields,
	Prepare: func(a kit.Request, in kit.Input) (kit.Plan, error) {
		command := kit.Clusterctl("update run").WithFlag("--previous-image")
		return imagePlan(a, in, a.T("Go back to the previous image"), command, &apipb.UpdateRunRequest{PreviousImage: true}), nil
	},
}
