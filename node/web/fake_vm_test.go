package web

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"image"
	"image/color"
	"image/draw"
	"image/png"
	"net/http"
	"slices"
	"sync"
	"sync/atomic"

	"connectrpc.com/connect"
	"google.golang.org/protobuf/proto"

	"quorate/cluster/api/apipb"
	"quorate/cluster/api/apipb/apipbconnect"
	"quorate/internal/catalog"
	"quorate/internal/rpcerr"
	"quorate/resources/media"
	"quorate/resources/vm"
	"quorate/ui/console/kit"
)

// fakeVMs is the part of the fake cluster that serves the pages of VMs and media.
type fakeVMs struct {
	mu       sync.Mutex
	requests []proto.Message // those that change something; guarded by mu
	// library receives uploads, if its Folder is set.
	library media.Store
	// unfinished is listed instead, if it is not.
	unfinished []*apipb.UploadInfo
	// chunkFault is called before a chunk is stored. Its error is returned instead.
	chunkFault  atomic.Pointer[func(offset int64) error]
	screenshots atomic.Int64
}

func (v *fakeVMs) record(request proto.Message) {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.requests = append(v.requests, request)
}

func (v *fakeVMs) recorded() []proto.Message {
	v.mu.Lock()
	defer v.mu.Unlock()
	return slices.Clone(v.requests)
}

// recordAndReply records a request, and returns a response for it.
func recordAndReply[R any](f *fake, request proto.Message, response *R) (*connect.Response[R], error) {
	f.vms.record(request)
	return connect.NewResponse(response), nil
}

func (f *fake) handleVMServices(m *http.ServeMux, option connect.HandlerOption) {
	m.Handle(apipbconnect.NewInventoryServiceHandler(f, option))
	m.Handle(apipbconnect.NewSpaceServiceHandler(f, option))
	m.Handle(apipbconnect.NewUploadServiceHandler(f, option))
}

// fakeTemplate is the name of a template.
const fakeTemplate = "Debian-base"

// annotateVMs gives the VMs of the fake cluster tags and addresses, and its nodes bridges.
func annotateVMs(s *apipb.StatusResponse) {
	for _, n := range s.Nodes {
		n.Bridges = []string{"br0"}
	}
	s.Nodes[0].Bridges = []string{"br0", "br-local"}
	for i, g := range s.Groups {
		g.Policy = &apipb.PolicyInfo{Priority: "medium", MaxFailovers: 2, FailoverPeriodMs: 6 * 3600_000, Failback: "never"}
		if g.State == "online" {
			g.Guest = &apipb.GuestDetails{System: "Windows Server 2022", Addresses: []string{fmt.Sprintf("10.0.%d.%d", i/200, 12-i%200%12)}}
		}
		g.Tags = [][]string{{"finance", "production"}, {"finance"}, nil}[min(i%5, 2)]
	}
}

func (f *fake) descriptionOf(name string) string {
	return map[string]string{"vWS08-SQL01": f.userText("The database of the ledger"), fakeTemplate: "Debian 12 with cloud-init"}[name]
}

func (f *fake) VmShow(
	ctx context.Context, r *connect.Request[apipb.VmShowRequest],
) (*connect.Response[apipb.VmShowResponse], error) {
	s, _ := f.Status(ctx, nil)
	name, g := r.Msg.Name, kit.GroupNamed(s.Msg, r.Msg.Name)
	if g == nil && name != fakeTemplate {
		return nil, connect.NewError(connect.CodeNotFound, errors.New("there is no machine "+name))
	}
	text, err := vm.Settings{
		Name: name, MemoryMiB: 8 << 10, CPUs: 2, CPUModel: "cluster", MachineType: vm.DefaultMachineType, OS: "windows", Firmware: vm.UEFI,
		ISO: "/ClusterStorage/Volume1/Media/debian.iso", Description: f.descriptionOf(name), Tags: g.GetTags(),
	}.Encode()
	res := &apipb.VmShowResponse{
		Group: g, Folder: "/ClusterStorage/Volume1/" + name, Settings: string(text), CpuModel: "x86-64-v2", Template: g == nil,
		Disks: []*apipb.VmDiskInfo{{Path: "disk0.raw", Format: "raw", Size: 40 << 30, Bus: "virtio", Volume: "Volume1", MaxIops: 500}},
		Cards: []*apipb.VmCardInfo{{Mac: "52:54:00:12:34:56", Network: "Clients", Model: "virtio", Vlan: 20}},
	}
	if name == "vWS08-SQL01" {
		res.Waits = []*apipb.VmDifference{{Setting: "memory_mib", Now: "4096 MiB", Next: "8192 MiB"}}
	}
	if r.Msg.Console {
		res.Console = []byte("\x1b[1;32mOK\x1b[0m Started\r\n" + harmful)
	}
	return connect.NewResponse(res), err
}

func (f *fake) VmInventory(
	ctx context.Context, _ *connect.Request[apipb.VmInventoryRequest],
) (*connect.Response[apipb.VmInventoryResponse], error) {
	s, err := f.Status(ctx, nil)
	res := &apipb.VmInventoryResponse{Machines: []*apipb.VmInventoryEntry{
		{Name: fakeTemplate, Volume: "Volume1", Template: true, MemoryMib: 2048, Description: f.descriptionOf(fakeTemplate)},
	}}
	for _, g := range slices.DeleteFunc(s.Msg.Groups, func(g *apipb.GroupInfo) bool { return !kit.IsMachine(g) }) {
		res.Machines = append(res.Machines,
			&apipb.VmInventoryEntry{Name: g.Name, Volume: g.Volume, Tags: g.Tags, Description: f.descriptionOf(g.Name)})
	}
	return connect.NewResponse(res), err
}

func (f *fake) VmUsage(
	ctx context.Context, _ *connect.Request[apipb.VmUsageRequest],
) (*connect.Response[apipb.VmUsageResponse], error) {
	s, err := f.Status(ctx, nil)
	res := &apipb.VmUsageResponse{}
	for i, g := range s.Msg.Groups {
		res.Machines = append(res.Machines, &apipb.VmUsageInfo{
			Name: g.Name, Use: &apipb.Use{CpuMilli: int64((700 + i*400) % 2000), MemoryMib: int64(g.MemoryMib) + 300},
			Traffic: &apipb.VmTraffic{
				DiskRead: 12 << 20, DiskWritten: 3 << 20, Received: 640 << 10, Sent: 2 << 20,
			},
		})
	}
	return connect.NewResponse(res), err
}

func (f *fake) VmScreenshot(
	context.Context, *connect.Request[apipb.VmScreenshotRequest],
) (*connect.Response[apipb.VmScreenshotResponse], error) {
	f.vms.screenshots.Add(1)
	screen, out := image.NewRGBA(image.Rect(0, 0, 640, 400)), &bytes.Buffer{}
	draw.Draw(screen, screen.Rect, image.NewUniform(color.RGBA{16, 64, 112, 255}), image.Point{}, draw.Src)
	draw.Draw(screen, image.Rect(180, 110, 460, 290), image.White, image.Point{}, draw.Src)
	err := png.Encode(out, screen)
	return connect.NewResponse(&apipb.VmScreenshotResponse{Png: out.Bytes()}), err
}

func (f *fake) VmChange(
	_ context.Context, r *connect.Request[apipb.VmChangeRequest],
) (*connect.Response[apipb.VmChangeResponse], error) {
	res := &apipb.VmChangeResponse{Running: true}
	if r.Msg.GetSet().GetMemoryMib() != 0 {
		res.Waits = []*apipb.VmDifference{{Setting: "memory_mib"}}
	}
	return recordAndReply(f, r.Msg, res)
}

func (f *fake) GroupSet(
	_ context.Context, r *connect.Request[apipb.GroupSetRequest],
) (*connect.Response[apipb.GroupSetResponse], error) {
	return recordAndReply(f, r.Msg, &apipb.GroupSetResponse{})
}

func (f *fake) VmMedium(
	_ context.Context, r *connect.Request[apipb.VmMediumRequest],
) (*connect.Response[apipb.VmMediumResponse], error) {
	return recordAndReply(f, r.Msg, &apipb.VmMediumResponse{})
}

func (f *fake) VmClone(
	_ context.Context, r *connect.Request[apipb.VmCloneRequest],
) (*connect.Response[apipb.VmCloneResponse], error) {
	if r.Msg.NewName == "closed2" {
		return nil, rpcerr.Refused(catalog.VMVolumeInMaintenance.Err(r.Msg.Name, "Volume1"))
	}
	return recordAndReply(f, r.Msg, &apipb.VmCloneResponse{Volume: cmp.Or(r.Msg.Volume, "Volume1")})
}

func (f *fake) VmRename(
	_ context.Context, r *connect.Request[apipb.VmRenameRequest],
) (*connect.Response[apipb.VmRenameResponse], error) {
	return recordAndReply(f, r.Msg, &apipb.VmRenameResponse{})
}

func (f *fake) VmTemplate(
	_ context.Context, r *connect.Request[apipb.VmTemplateRequest],
) (*connect.Response[apipb.VmTemplateResponse], error) {
	return recordAndReply(f, r.Msg, &apipb.VmTemplateResponse{})
}

func (f *fake) VmControl(
	_ context.Context, r *connect.Request[apipb.VmControlRequest],
) (*connect.Response[apipb.VmControlResponse], error) {
	return recordAndReply(f, r.Msg, &apipb.VmControlResponse{})
}

func (f *fake) VmMove(_ context.Context, r *connect.Request[apipb.VmMoveRequest]) (*connect.Response[apipb.VmMoveResponse], error) {
	return recordAndReply(f, r.Msg, &apipb.VmMoveResponse{Group: &apipb.GroupInfo{Owner: r.Msg.To}})
}

func (f *fake) MediaRemove(
	_ context.Context, r *connect.Request[apipb.MediaRemoveRequest],
) (*connect.Response[apipb.MediaRemoveResponse], error) {
	return recordAndReply(f, r.Msg, &apipb.MediaRemoveResponse{})
}

func (f *fake) MediaList(
	context.Context, *connect.Request[apipb.MediaListRequest],
) (*connect.Response[apipb.MediaListResponse], error) {
	all := []*apipb.MediumInfo{
		{Name: "debian.iso", Kind: "iso", Size: 600 << 20, Machines: []string{"vWS08-SQL01"}},
		{Name: "virtio-win.iso", Kind: "iso", Size: 700 << 20},
		{Name: "shop.ova", Kind: "ova", Size: 3 << 30},
	}
	for _, m := range all {
		m.Volume, m.Path = "Volume1", "/ClusterStorage/Volume1/Media/"+m.Name
	}
	return connect.NewResponse(&apipb.MediaListResponse{Media: all}), nil
}

type uploadResponse = connect.Response[apipb.UploadInfo]

func fakeUploadInfo(p media.Partial) *apipb.UploadInfo {
	return &apipb.UploadInfo{
		Id: p.ID, Name: p.Name, Size: p.Size, Received: p.Received, Digest: p.Digest, ChunkSize: media.ChunkSize, By: p.By,
	}
}

func (f *fake) UploadBegin(_ context.Context, r *connect.Request[apipb.MediumStart]) (*uploadResponse, error) {
	p, err := f.vms.library.Resume("anna", r.Msg.Name, r.Msg.Size, r.Msg.Replace)
	return connect.NewResponse(fakeUploadInfo(p)), err
}

func (f *fake) UploadWrite(_ context.Context, r *connect.Request[apipb.UploadWriteRequest]) (*uploadResponse, error) {
	if fault := f.vms.chunkFault.Load(); fault != nil {
		if err := (*fault)(r.Msg.Offset); err != nil {
			return nil, err
		}
	}
	f.vms.record(&apipb.UploadWriteRequest{Offset: r.Msg.Offset})
	p, err := f.vms.library.Append(r.Msg.Id, media.Chunk{Offset: r.Msg.Offset, Digest: r.Msg.Digest, Data: r.Msg.Data, SHA256: r.Msg.Sha256})
	return connect.NewResponse(fakeUploadInfo(p)), err
}

func (f *fake) UploadFinish(
	_ context.Context, r *connect.Request[apipb.UploadFinishRequest],
) (*connect.Response[apipb.MediaAddResponse], error) {
	_, err := f.vms.library.Complete(r.Msg.Id, r.Msg.Digest, r.Msg.Replace, func(string) error { return nil })
	return connect.NewResponse(&apipb.MediaAddResponse{}), err
}

func (f *fake) UploadList(
	context.Context, *connect.Request[apipb.UploadListRequest],
) (*connect.Response[apipb.UploadListResponse], error) {
	res := &apipb.UploadListResponse{Uploads: f.vms.unfinished}
	if f.vms.library.Folder == "" {
		return connect.NewResponse(res), nil
	}
	all, err := f.vms.library.Partials()
	for _, p := range all {
		res.Uploads = append(res.Uploads, fakeUploadInfo(p))
	}
	return connect.NewResponse(res), err
}

func (f *fake) UploadCancel(
	_ context.Context, r *connect.Request[apipb.UploadCancelRequest],
) (*connect.Response[apipb.UploadCancelResponse], error) {
	if f.vms.library.Folder == "" {
		return connect.NewResponse(&apipb.UploadCancelResponse{}), nil
	}
	return connect.NewResponse(&apipb.UploadCancelResponse{}), f.vms.library.Cancel(r.Msg.Id)
}

func (*fake) VmList(context.Context, *connect.Request[apipb.VmListRequest]) (*connect.Response[apipb.VmListResponse], error) {
	return connect.NewResponse(&apipb.VmListResponse{}), nil
}
