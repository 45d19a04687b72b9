package maintenance

import (
	"net/http"
	"strconv"

	"connectrpc.com/connect"

	"quorate/cluster/api/apipb"
	"quorate/cluster/api/apipb/apipbconnect"
	"quorate/ui/console/kit"
	"quorate/ui/console/media"
)

// The script vm-upload.js sends an update file to these routes. Its digests are ignored, because the file is signed.
const (
	imageBeginPath  = "/updates/upload/begin"
	imageChunkPath  = "/updates/upload/chunk"
	imageFinishPath = "/updates/upload/finish"
	// imageChunkSize is the limit of ImageUploadWriteRequest.data, in bytes.
	imageChunkSize = 2 << 20
)

func imageRoutes(server *kit.Server, m *http.ServeMux) {
	m.HandleFunc("POST "+imageBeginPath, media.UploadRoute(server, beginImageUpload))
	m.HandleFunc("POST "+imageChunkPath, media.UploadRoute(server, writeImageUpload))
	m.HandleFunc("POST "+imageFinishPath, media.UploadRoute(server, finishImageUpload))
}

func applianceClient(server *kit.Server, u kit.User) apipbconnect.ApplianceServiceClient {
	return apipbconnect.NewApplianceServiceClient(server.TransportOf(u), "http://clusterd")
}

func forScript(res *connect.Response[apipb.ImageUpload], err error) (*apipb.UploadInfo, error) {
	upload, err := kit.Message(res, err)
	return &apipb.UploadInfo{Id: upload.GetId(), Received: upload.GetReceived(), ChunkSize: imageChunkSize}, err
}

func beginImageUpload(server *kit.Server, _ http.ResponseWriter, r *http.Request, u kit.User) (*apipb.UploadInfo, error) {
	size, err := strconv.ParseInt(r.URL.Query().Get("size"), 10, 64)
	if err != nil {
		return nil, kit.ErrButton
	}
	return forScript(applianceClient(server, u).ImageUploadBegin(r.Context(), connect.NewRequest(&apipb.ImageUploadBeginRequest{Size: size})))
}

func writeImageUpload(server *kit.Server, w http.ResponseWriter, r *http.Request, u kit.User) (*apipb.UploadInfo, error) {
	offset, err := strconv.ParseInt(r.URL.Query().Get("offset"), 10, 64)
	if err != nil {
		return nil, kit.ErrButton
	}
	return media.WithChunk(server, w, r, u, func(data []byte) (*apipb.UploadInfo, error) {
		chunk := &apipb.ImageUploadWriteRequest{Id: r.URL.Query().Get("id"), Offset: offset, Data: data}
		return forScript(applianceClient(server, u).ImageUploadWrite(r.Context(), connect.NewRequest(chunk)))
	})
}

func finishImageUpload(server *kit.Server, _ http.ResponseWriter, r *http.Request, u kit.User) (*apipb.UploadInfo, error) {
	request := &apipb.ImageUploadFinishRequest{Id: r.URL.Query().Get("id")}
	return forScript(applianceClient(server, u).ImageUploadFinish(r.Context(), connect.NewRequest(request)))
}
