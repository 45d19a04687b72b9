package vms

import (
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"slices"
	"time"

	"connectrpc.com/connect"

	"quorate/cluster/api/apipb"
	"quorate/cluster/client"
	"quorate/ui/cli/kit"
)

// resumableUpload sends a file in chunks that the cluster stores one by one, so that it continues after a broken connection.
type resumableUpload struct {
	app      *kit.App
	client   *client.Client
	file     io.ReaderAt
	start    *apipb.MediumStart
	progress *kit.TransferProgress

	// upload is the cluster's last report of what it has.
	upload *apipb.UploadInfo
	// offset is how much of the file the cluster has, and digest identifies that part (see UploadInfo).
	offset int64
	digest []byte
	// advanced is when the cluster last stored a chunk.
	advanced time.Time
	// finishSent is set once the cluster may have published the image, although its response has not arrived.
	finishSent bool
}

// begin starts the upload, or finds the unfinished one with this name and size.
func (u *resumableUpload) begin(ctx context.Context) error {
	res, err := u.client.Uploads.UploadBegin(ctx, connect.NewRequest(u.start))
	if err != nil {
		return err
	}
	if size := res.Msg.ChunkSize; size <= 0 || size > kit.MaxUploadChunk {
		return connect.NewError(connect.CodeFailedPrecondition, fmt.Errorf("the cluster asks for chunks of %d bytes: update clusterctl", size))
	}
	u.upload = res.Msg
	u.start.Volume = res.Msg.Volume // the default could be another volume at the next attempt
	return nil
}

// run sends what the cluster lacks after begin. Only an upload that has lost its connection for good stays in the cluster.
func (u *resumableUpload) run(ctx context.Context) (*apipb.MediumInfo, error) {
	u.advanced = u.app.Now()
	m, err := u.attempt(ctx)
	for warned := int64(-1); err != nil && ctx.Err() == nil && kit.IsTransient(err); {
		_, reason := client.Explain(err)
		if u.app.Now().Sub(u.advanced) > kit.UploadPatience {
			return nil, u.abandoned(client.ExitFailed, reason)
		}
		if warned != u.offset {
			warned = u.offset
			u.progress.Line.Clear()
			_ = kit.PrintText(u.app.Err, fmt.Sprintf("The upload has stopped at %s, and is retried: %s\n", kit.FormatSize(u.offset), reason))
		}
		select {
		case <-ctx.Done():
		case <-time.After(kit.UploadRetryDelay):
			m, err = u.retry(ctx)
		}
	}
	switch {
	case err == nil:
		return m, nil
	case errors.Is(ctx.Err(), context.DeadlineExceeded):
		return nil, u.abandoned(client.ExitTimeout, "the time limit has passed")
	}
	discarding, cancel := context.WithTimeout(context.WithoutCancel(ctx), kit.UploadDiscardTime)
	defer cancel()
	request := &apipb.UploadCancelRequest{Id: u.upload.Id, Volume: u.upload.Volume}
	_, _ = u.client.Uploads.UploadCancel(discarding, connect.NewRequest(request)) // otherwise it expires after a day
	return nil, err
}

func (u *resumableUpload) abandoned(status int, reason string) error {
	return kit.NewStatusError(status, fmt.Sprintf("%s\n%s of %s were uploaded: run the same command within a day to continue", reason,
		kit.FormatSize(u.offset), kit.FormatSize(u.start.Size)))
}

func (u *resumableUpload) retry(ctx context.Context) (*apipb.MediumInfo, error) {
	if u.finishSent {
		m, err := u.finish(ctx)
		if connect.CodeOf(err) == connect.CodeNotFound {
			return u.findPublished(ctx, err)
		}
		if connect.CodeOf(err) != connect.CodeAborted {
			return m, err
		}
		u.finishSent = false
	}
	if err := u.begin(ctx); err != nil {
		return nil, err
	}
	return u.attempt(ctx)
}

// findPublished returns the image that a finish has published whose response was lost, or else notFound.
func (u *resumableUpload) findPublished(ctx context.Context, notFound error) (*apipb.MediumInfo, error) {
	res, err := u.client.Cluster.MediaList(ctx, connect.NewRequest(&apipb.MediaListRequest{}))
	if err != nil {
		return nil, err
	}
	for _, m := range res.Msg.Media {
		if m.Name == u.upload.Name && m.Volume == u.upload.Volume && m.Size == u.start.Size {
			return m, nil
		}
	}
	return nil, notFound
}

func (u *resumableUpload) attempt(ctx context.Context) (*apipb.MediumInfo, error) {
	buf := make([]byte, u.upload.ChunkSize)
	if err := u.seek(ctx, buf); err != nil {
		return nil, err
	}
	u.progress.RestartAt(u.offset)
	for u.offset < u.start.Size {
		chunk, err := u.readChunk(buf)
		if err != nil {
			return nil, err
		}
		if _, err := u.client.Uploads.UploadWrite(ctx, connect.NewRequest(chunk)); err != nil {
			return nil, err
		}
		u.pass(chunk)
		u.advanced = u.app.Now()
		u.progress.Update(u.offset)
	}
	if n, _ := u.file.ReadAt(buf[:1], u.offset); n > 0 { // the end of the file is the expected error
		return nil, u.changed()
	}
	return u.finish(ctx)
}

// seek moves to where the cluster is. If that has the beginning of another file with this name and size, it moves to the start.
func (u *resumableUpload) seek(ctx context.Context, buf []byte) error {
	if u.offset > u.upload.Received {
		u.offset, u.digest = 0, nil
	}
	for u.offset < min(u.upload.Received, u.start.Size) {
		chunk, err := u.readChunk(buf)
		if err = cmp.Or(err, ctx.Err()); err != nil {
			return err
		}
		u.pass(chunk)
	}
	if !bytes.Equal(u.digest, u.upload.Digest) {
		u.offset, u.digest = 0, nil
	}
	return nil
}

// readChunk returns the request for the chunk at the offset.
func (u *resumableUpload) readChunk(buf []byte) (*apipb.UploadWriteRequest, error) {
	data := buf[:min(int64(len(buf)), u.start.Size-u.offset)]
	if n, err := u.file.ReadAt(data, u.offset); n < len(data) && errors.Is(err, io.EOF) {
		return nil, u.changed()
	} else if n < len(data) {
		return nil, err
	}
	sum := sha256.Sum256(data)
	return &apipb.UploadWriteRequest{
		Id: u.upload.Id, Volume: u.upload.Volume, Offset: u.offset, Digest: u.digest, Data: data, Sha256: sum[:],
	}, nil
}

// pass moves behind a chunk.
func (u *resumableUpload) pass(chunk *apipb.UploadWriteRequest) {
	digest := sha256.Sum256(slices.Concat(u.digest, chunk.Sha256))
	u.digest = digest[:]
	u.offset += int64(len(chunk.Data))
}

func (u *resumableUpload) changed() error {
	return fmt.Errorf("%s changed during the upload: it no longer has %d bytes. Nothing was added", u.start.Name, u.start.Size)
}

func (u *resumableUpload) finish(ctx context.Context) (*apipb.MediumInfo, error) {
	u.finishSent = true
	res, err := u.client.Uploads.UploadFinish(ctx, connect.NewRequest(&apipb.UploadFinishRequest{
		Id: u.upload.Id, Volume: u.upload.Volume, Digest: u.digest, Replace: u.start.Replace,
	}))
	if err != nil {
		return nil, err
	}
	return res.Msg.Medium, nil
}
