package limit

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"connectrpc.com/connect"
	"google.golang.org/protobuf/proto"

	"quorate/cluster/api/apipb"
)

func TestCheckNamesTheFieldAndItsLimit(t *testing.T) {
	long := strings.Repeat("я", 10_000)
	for want, request := range map[string]proto.Message{
		`machine "` + long[:quotedStart] + `…" has 20000 bytes, but may have at most 1024`: &apipb.TaskListRequest{Machine: long},

		"hardware.tags has 1001 entries": &apipb.VmCreateRequest{Hardware: &apipb.VmHardware{Tags: make([]string, 1001)}},
		`grants.tag "`:                   &apipb.UserAddRequest{Grants: []*apipb.GrantInfo{{}, {Tag: long}}},
		`nodes "`:                        &apipb.VirtualNetworkSetRequest{Nodes: map[string]string{long: ""}},
		"signing_request has 9000 bytes": &apipb.UserRenewRequest{SigningRequest: make([]byte, 9000)},
		// The start of a secret is not shown.
		"password has 20000 bytes": &apipb.LoginRequest{Password: long},
		"options has 20000 bytes":  &apipb.FenceSetRequest{Options: map[string]string{"passwd": long}},
	} {
		if err := Check(request); err == nil || !strings.HasPrefix(err.Error(), want) {
			t.Errorf("Check(%T) = %v, want it to begin with %q", request, err, want)
		}
	}
	if err := Check(&apipb.TaskListRequest{Machine: strings.Repeat("a", 1024)}); err != nil {
		t.Errorf("Check at the limit = %v, want nil", err)
	}
}

func TestErrorsQuoteOnlyTheStartOfAnInput(t *testing.T) {
	name := strings.Repeat("a \"b\"\t", 100)
	refusal := connect.NewError(connect.CodeNotFound, fmt.Errorf("no VM %q, no %s, no %s: see the list", name, name, strings.Repeat("X", 900)))
	detail, _ := connect.NewErrorDetail(&apipb.QuorumLost{})
	refusal.AddDetail(detail)
	short, _ := errors.AsType[*connect.Error](shorten(refusal, &apipb.VmShowRequest{Name: name}))
	if len(short.Message()) > 250 || !strings.HasSuffix(short.Message(), "see the list") || short.Code() != connect.CodeNotFound ||
		len(short.Details()) != 1 {
		t.Errorf("shortened error = %v with %d details, want the same error with three short values", short, len(short.Details()))
	}
	list := connect.NewError(connect.CodeNotFound, errors.New(strings.Repeat("no VM x; ", 10_000)))
	if got := len(shorten(list, nil).Error()); got > maxMessage+100 {
		t.Errorf("a long list is shortened to %d bytes, want about %d", got, maxMessage)
	}
}
