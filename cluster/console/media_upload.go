package console

import (
	"encoding/hex"
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"strconv"
	"time"

	"connectrpc.com/connect"

	"quorate/cluster/api/apipb"
	"quorate/cluster/api/apipb/apipbconnect"
	"quorate/cluster/internal/allowance"
	"quorate/resources/media"
)

// The script vm-upload.js sends a file in chunks to these routes. All parameters are in the query, and digests are hexadecimal.
const (
	uploadBeginPath  = "/media/upload/begin"
	uploadChunkPath  = "/media/upload/chunk"
	uploadFinishPath = "/media/upload/finish"

	// maxUploadChunks limits the chunks that a node holds in memory at once.
	maxUploadChunks = 16
	// uploadChunkTime is how long a browser may take to send a chunk.
	uploadChunkTime = 2 * time.Minute
)

// chunkLimit is a user's share of maxUploadChunks. An upload sends one chunk at a time.
var chunkLimit = allowance.Limit{Kind: "chunks", PerUser: 4}

// uploadReply is the response to the script.
type uploadReply struct {
	ID        string `json:"id"`
	Volume    string `json:"volume"`
	Received  int64  `json:"received"`
	Digest    string `json:"digest"`
	ChunkSize int64  `json:"chunkSize"`
	Error     string `json:"error,omitempty"`
}

func (c *Console) uploadClient(u user) apipbconnect.UploadServiceClient {
	return apipbconnect.NewUploadServiceClient(c.transportOf(u), "http://clusterd")
}

// limitBodies limits the size of every request body. Only the chunks of an upload are larger than a form.
func limitBodies(next http.Handler) http.Handler {
	forms, chunks := http.MaxBytesHandler(next, maxForm), http.MaxBytesHandler(next, media.ChunkSize)
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == uploadChunkPath {
			chunks.ServeHTTP(w, r)
		} else {
			forms.ServeHTTP(w, r)
		}
	})
}

// uploadRoute serves a step of an upload. The script retries after the statuses 409 and 503.
func (c *Console) uploadRoute(step func(http.ResponseWriter, *http.Request, user) (*apipb.UploadInfo, error)) http.HandlerFunc {
	return c.signedIn(func(w http.ResponseWriter, r *http.Request, u user) {
		info, err := (*apipb.UploadInfo)(nil), errRole
		if (page{User: u}).Administers() { // checked here too, so that other users cannot occupy the memory for chunks
			info, err = step(w, r, u)
		}
		reply := uploadReply{info.GetId(), info.GetVolume(), info.GetReceived(), hex.EncodeToString(info.GetDigest()), info.GetChunkSize(), ""}
		w.Header().Set("Content-Type", "application/json")
		if err != nil {
			reply.Error = sentence(plain(langOf(r), err))
			w.WriteHeader(uploadStatus(err))
		}
		_ = json.NewEncoder(w).Encode(reply) // fails only if the browser has disconnected
	})
}

func uploadStatus(err error) int {
	_, tooLarge := errors.AsType[*http.MaxBytesError](err)
	switch code := connect.CodeOf(err); {
	case tooLarge:
		return http.StatusRequestEntityTooLarge
	case errors.Is(err, errRole) || code == connect.CodePermissionDenied:
		return http.StatusForbidden
	case code == connect.CodeAborted:
		return http.StatusConflict
	case code == connect.CodeUnavailable || code == connect.CodeDeadlineExceeded:
		return http.StatusServiceUnavailable
	}
	return http.StatusBadRequest
}

func (c *Console) beginUpload(_ http.ResponseWriter, r *http.Request, u user) (*apipb.UploadInfo, error) {
	in := input(r.URL.Query())
	size, err := strconv.ParseInt(in.get("size"), 10, 64)
	if err != nil {
		return nil, errButton
	}
	return message(c.uploadClient(u).UploadBegin(r.Context(),
		connect.NewRequest(&apipb.MediumStart{Name: in.get("name"), Volume: in.get("volume"), Size: size, Replace: in.ticked("replace")})))
}

func (c *Console) writeUpload(w http.ResponseWriter, r *http.Request, u user) (*apipb.UploadInfo, error) {
	in := input(r.URL.Query())
	offset, offsetErr := strconv.ParseInt(in.get("offset"), 10, 64)
	digest, digestErr := hex.DecodeString(in.get("digest"))
	sum, sumErr := hex.DecodeString(in.get("sha256"))
	if errors.Join(offsetErr, digestErr, sumErr) != nil {
		return nil, errButton
	}
	release, ok := c.contents.open.Take(chunkLimit, u.name)
	if !ok {
		return nil, connect.NewError(connect.CodeUnavailable,
			fault("you have %d uploads running on this node, the limit for a user: wait until one of them finishes", chunkLimit.PerUser))
	}
	defer release()
	select {
	case c.vms.chunks <- struct{}{}:
		defer func() { <-c.vms.chunks }()
	case <-time.After(viewTime):
		return nil, connect.NewError(connect.CodeUnavailable, fault("this node is busy with other uploads"))
	}
	_ = http.NewResponseController(w).SetReadDeadline(time.Now().Add(uploadChunkTime)) // on error, the limit for forms applies
	data, err := io.ReadAll(r.Body)
	if err != nil {
		return nil, connect.NewError(connect.CodeUnavailable, err)
	}
	return message(c.uploadClient(u).UploadWrite(r.Context(), connect.NewRequest(&apipb.UploadWriteRequest{
		Id: in.get("id"), Volume: in.get("volume"), Offset: offset, Digest: digest, Data: data, Sha256: sum,
	})))
}

func (c *Console) finishUpload(_ http.ResponseWriter, r *http.Request, u user) (*apipb.UploadInfo, error) {
	in := input(r.URL.Query())
	digest, err := hex.DecodeString(in.get("digest"))
	if err != nil {
		return nil, errButton
	}
	res, err := message(c.uploadClient(u).UploadFinish(r.Context(), connect.NewRequest(&apipb.UploadFinishRequest{
		Id: in.get("id"), Volume: in.get("volume"), Digest: digest, Replace: in.ticked("replace"),
	})))
	return &apipb.UploadInfo{Volume: res.GetMedium().GetVolume(), Received: res.GetMedium().GetSize()}, err
}
