package cli

import (
	"context"
	"strings"
	"testing"

	"connectrpc.com/connect"

	"quorate/cluster/api/apipb"
	"quorate/cluster/api/apipb/apipbconnect"
)

// fakeQuotas lists one quota that is exceeded, and responds to a change with its limits.
type fakeQuotas struct {
	apipbconnect.UnimplementedQuotaServiceHandler
}

func (fakeQuotas) QuotaList(context.Context, *connect.Request[apipb.QuotaListRequest]) (*connect.Response[apipb.QuotaListResponse], error) {
	return connect.NewResponse(&apipb.QuotaListResponse{Quotas: []*apipb.QuotaInfo{
		{Tag: "web", MemoryMib: 65536, Cpus: 8, Priority: "medium", Vms: 3, UsedMemoryMib: 24576, UsedCpus: 10, UsedDisk: 300 << 30},
	}}), nil
}

func (fakeQuotas) QuotaSet(_ context.Context, r *connect.Request[apipb.QuotaSetRequest]) (*connect.Response[apipb.QuotaInfo], error) {
	return connect.NewResponse(&apipb.QuotaInfo{
		Tag: r.Msg.Tag, MemoryMib: r.Msg.GetMemoryMib(), Cpus: r.Msg.GetCpus(), Disk: r.Msg.GetDisk(), Priority: r.Msg.GetPriority(),
	}), nil
}

func TestQuotaSet(t *testing.T) {
	f := newFake(t)
	for _, c := range []struct {
		flags  string
		status int
		want   string
	}{
		{"--memory 1,5GB --cpus 010 --disk 2TiB", 0, "0 of 10"},
		{"--memory 64GiB --cpus Unlimited", 0, "0, unlimited"},
		{"--cpus 0", 2, "would allow no VM"},
		{"--cpus many", 2, `"many" is not a number`},
		{"--disk large", 2, "--disk"},
		{"", 2, "name a limit"},
	} {
		got := f.run(t, strings.Fields("quota set web "+c.flags)...)
		if got.status != c.status || !strings.Contains(got.out+got.err, c.want) {
			t.Errorf("quota set %s = %+v, want status %d and %q", c.flags, got, c.status, c.want)
		}
	}
}
