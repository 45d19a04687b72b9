package vms

import (
	"testing"

	"connectrpc.com/connect"

	"quorate/cluster/api/apipb"
	"quorate/node/member"
)

// TestImageCopyReportsProgress checks that the copy of an image reports its progress until it ends.
func TestImageCopyReportsProgress(t *testing.T) {
	h := New(func() (*member.Member, error) { return &member.Member{}, nil }, &ImageCopies{}, nil)
	far := func(copied, total int64) {
		t.Helper()
		res, err := h.VmCreateProgress(t.Context(), connect.NewRequest(&apipb.VmCreateProgressRequest{Name: "web"}))
		if err != nil || res.Msg.Copied != copied || res.Msg.Total != total {
			t.Errorf("%v, %v, want %d of %d", res, err, copied, total)
		}
	}
	copied, over := h.copies.begin("web")
	far(0, 0)
	copied(5, 9)
	far(5, 9)
	over()
	far(0, 0)
}
