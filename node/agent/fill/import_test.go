package fill

import (
	"bytes"
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	pb "quorate/cluster/clusterpb"
	"quorate/node/agent/sourcemount"
	"quorate/resources/vm/qemuimg"
	"quorate/test/kit/skip"
	"quorate/test/kit/vhdtest"
)

// importOf converts the first disk of a rig, whose size is not a whole number of blocks.
func importOf(t *testing.T, r *rig, format string) *pb.ImportSource {
	if _, err := exec.LookPath("qemu-nbd"); err != nil || os.Geteuid() != 0 {
		t.Skip("needs root, and Debian's qemu-utils")
	}
	raw, image := filepath.Join(t.TempDir(), "raw"), &pb.ImportImage{Path: filepath.Join(t.TempDir(), "disk, 1."+format)}
	if err := os.WriteFile(raw, r.content[0], 0o600); err != nil {
		t.Fatal(err)
	}
	if format == "avhdx" { // with a parent in another directory
		base := vhdtest.New(qemuimg.DiskSize(int64(len(r.content[0]))))
		base.Write(512, r.content[0][512:])
		top := base.Child(`D:\Base.vhdx`)
		top.Write(0, r.content[0][:512])
		image.Parents = []string{"parents/base.vhdx"}
		base.VHDX().Save(t, filepath.Join(filepath.Dir(image.Path), image.Parents[0]))
		top.VHDX().Save(t, image.Path)
	} else if out, err := exec.Command("qemu-img", "convert", "-f", "raw", "-O", format, raw, image.Path).CombinedOutput(); err != nil {
		t.Fatalf("qemu-img: %v: %s", err, out)
	}
	opened, err := openImage(t.Context(), "disk", image.Path, image)
	if err != nil {
		t.Fatal(err)
	}
	defer opened.Close()
	if image.Stamp, err = opened.Stamp(); err != nil {
		t.Fatal(err)
	}
	r.disks = r.disks[:1]
	r.disks[0].size = opened.Size()
	return &pb.ImportSource{Images: map[string]*pb.ImportImage{r.disks[0].name: image}}
}

func (r *rig) importer(t *testing.T, from *pb.ImportSource) *copier {
	c := r.copier()
	c.source.open = func(ctx context.Context) (images, error) { return openImportFiles(ctx, sourcemount.Node{}, from) }
	t.Cleanup(func() { c.source.drop(nil) })
	return c
}

func TestImagesOfEachFormatAreServedAndCopied(t *testing.T) {
	skip.IfShort(t)
	for _, format := range []string{"raw", "qcow2", "vmdk", "vhdx", "avhdx", "vpc", "vdi"} {
		r := newRig(t)
		c := r.importer(t, importOf(t, r, format))
		last := make([]byte, 4096)
		_, err := c.images(t.Context())[0].Content.ReadAt(last, 5*chunkSize)
		if err != nil || !bytes.HasPrefix(last, r.content[0][5*chunkSize:]) {
			t.Errorf("%s: the guest's read of the last block fails (%v), or has other data", format, err)
		}
		err = c.run(t.Context())
		if got, _ := os.ReadFile(r.disks[0].file.Name()); err != nil || !bytes.HasPrefix(got, r.content[0]) || !r.progress.GetComplete() {
			t.Errorf("%s: the copy returns %v with the progress %v, or differs from the image", format, err, r.progress)
		}
	}
}

func TestImageThatChangesDuringTheCopyIsNotTakenForComplete(t *testing.T) {
	skip.IfShort(t)
	r := newRig(t)
	from := importOf(t, r, "raw")
	c := r.importer(t, from)
	commit := c.commit
	c.commit = func(p *pb.FillProgress) error { // the first chunk is always committed
		_ = os.Chtimes(from.Images["disk0.raw"].Path, time.Time{}, time.Unix(1, 0))
		return commit(p)
	}
	if err := c.run(t.Context()); err == nil || !strings.Contains(err.Error(), "was changed") || r.progress.GetComplete() {
		t.Errorf("the copy returns %v with the progress %v, want it to notice the change", err, r.progress)
	}
}
