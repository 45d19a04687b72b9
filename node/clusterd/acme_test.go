package clusterd

import (
	"fmt"
	"net"
	"strings"
	"testing"
	"time"

	"connectrpc.com/connect"

	"quorate/cluster/api/apipb"
	pb "quorate/cluster/clusterpb"
	"quorate/test/kit/pebble"
	"quorate/test/kit/port"
)

func TestCertificateIsOrderedAndRenewedWithServer(t *testing.T) {
	challengePort := port.Reserve(t)
	directory, authority := pebble.Start(t, challengePort)
	a := withAccounts(t, soleMember(t))
	a.api.Acme.Listen = fmt.Sprint("127.0.0.1:", challengePort)
	order := func(name string) error {
		request := &apipb.ConsoleCertificateOrderRequest{Names: []string{name}, Directory: directory, Ca: authority}
		_, err := a.root.Certificates.ConsoleCertificateOrder(t.Context(), connect.NewRequest(request))
		return err
	}
	installed := func() *apipb.ConsoleCertificateInfo {
		res, err := a.root.Certificates.ConsoleCertificateShow(t.Context(), connect.NewRequest(&apipb.ConsoleCertificateShowRequest{}))
		must(t, err)
		return res.Msg
	}
	must(t, order("cluster.test"))
	first := installed()
	if shown, err := a.console.Fingerprint("cluster.test"); err != nil || shown != first.Fingerprint {
		t.Fatalf("the console shows %s (%v), want the ordered certificate %s", shown, err, first.Fingerprint)
	}
	if conn, err := net.Dial("tcp", a.api.Acme.Listen); err == nil {
		conn.Close()
		t.Error("the port of the challenges is still open")
	}

	wantError(t, "an order for a name that the CA refuses", order("blocked.test"), "blocked.test")
	must(t, a.api.Acme.RenewIfDue(a.current().admin, time.Now()))
	if now := installed(); now.Fingerprint != first.Fingerprint {
		t.Fatal("a failed order, or a renewal that was not due, has replaced the certificate")
	}

	lastDay := time.UnixMilli(first.UntilMs).Add(-24 * time.Hour)
	must(t, a.api.Acme.RenewIfDue(a.current().admin, lastDay))
	second := installed()
	if second.Fingerprint == first.Fingerprint || second.AcmeDirectory != directory {
		t.Fatalf("after the renewal the certificate is %v, want another one from the same directory", second)
	}

	stored := a.current().db.Clone().ConsoleCertificate
	stored.Acme.Directory = strings.Replace(directory, "/dir", "/gone", 1)
	a.propose(&pb.Command{Kind: &pb.Command_ConsoleCertificateSet{ConsoleCertificateSet: &pb.ConsoleCertificateSet{Certificate: stored}}})
	if err := a.api.Acme.RenewIfDue(a.current().admin, lastDay); err == nil {
		t.Error("a renewal at a directory that is gone has succeeded")
	}
	if now := installed(); now.Fingerprint != second.Fingerprint || now.RenewalFault == "" {
		t.Errorf("after a failed renewal the certificate is %v, want the same one with the fault", now)
	}
}
