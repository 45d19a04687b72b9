package servers

import (
	"context"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"time"

	"connectrpc.com/connect"

	"quorate/cluster/api/apipb"
	"quorate/cluster/client"
	"quorate/ui/cli/kit"
)

// imageText names a system image, which may be nil. Builds of one version differ in their date and their ID.
func imageText(a *kit.App, image *apipb.SystemImage) string {
	if image == nil {
		return ""
	}
	return fmt.Sprintf("%s, built %s (%s)", image.Version, time.UnixMilli(image.BuiltMs).In(a.Zone).Format(time.DateOnly), image.Id)
}

// provideImage puts the URL of --image into the request, or uploads its file.
func (c *cmdUpdateRun) provideImage(ctx context.Context, cl *client.Client) (err error) {
	if strings.Contains(c.image, "://") {
		c.req.ImageUrl = c.image
	} else if c.req.ImageUpload, err = c.uploadImage(ctx, cl); err != nil {
		return err
	}
	if !c.app.WantsJSON() {
		c.app.Printf("Each node gets the update file, and verifies it.\n")
	}
	return nil
}

func (c *cmdUpdateRun) uploadImage(ctx context.Context, cl *client.Client) (id string, err error) {
	f, err := os.Open(c.image)
	if err != nil {
		return "", err
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil {
		return "", err
	} else if info.IsDir() {
		return "", kit.UsageError("%q is a directory: name the file whose name ends in .update", c.image)
	}
	res, err := cl.Appliance.ImageUploadBegin(ctx, connect.NewRequest(&apipb.ImageUploadBeginRequest{Size: info.Size()}))
	shown := c.app.NewTransferProgress(kit.Sanitize(filepath.Base(c.image)), info.Size())
	defer shown.Line.Clear()
	for err == nil {
		chunk := &apipb.ImageUploadWriteRequest{Id: res.Msg.Id, Offset: res.Msg.Received}
		if chunk.Data, err = io.ReadAll(io.LimitReader(f, min(res.Msg.ChunkSize, kit.MaxUploadChunk))); err != nil {
			break
		}
		if len(chunk.Data) == 0 {
			_, err = cl.Appliance.ImageUploadFinish(ctx, connect.NewRequest(&apipb.ImageUploadFinishRequest{Id: chunk.Id}))
			return chunk.Id, err
		}
		res, err = cl.Appliance.ImageUploadWrite(ctx, connect.NewRequest(chunk))
		shown.Update(chunk.Offset + int64(len(chunk.Data)))
	}
	return "", err
}
