package web

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"testing"

	"quorate/node/options"
	"quorate/test/kit/port"
)

func TestScriptsDownloadTheConfiguredCertificate(t *testing.T) {
	own, err := certificate([]byte("of the administrator"), "127.0.0.1")
	if err != nil {
		t.Fatal(err)
	}
	key, err := x509.MarshalPKCS8PrivateKey(own.PrivateKey)
	if err != nil {
		t.Fatal(err)
	}
	file, want := filepath.Join(t.TempDir(), "console.pem"), pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: own.Certificate[0]})
	if err := os.WriteFile(file, append(pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: key}), want...), 0o600); err != nil {
		t.Fatal(err)
	}
	c, _ := serve(t, &fake{plain: true})
	address := fmt.Sprint("127.0.0.1:", port.Reserve(t))
	defer c.Serve(options.Console{Listen: address, Certificate: file, Key: file})()
	trusted := x509.NewCertPool()
	trusted.AppendCertsFromPEM(want)
	client := &http.Client{Transport: &http.Transport{TLSClientConfig: &tls.Config{RootCAs: trusted}, DisableKeepAlives: true}}
	res, err := client.Get("https://" + address + "/certificate.pem")
	if err != nil {
		t.Fatal(err)
	}
	defer res.Body.Close()
	if got, err := io.ReadAll(res.Body); err != nil || !bytes.Equal(got, want) {
		t.Errorf("the download is\n%s(%v), want the certificate that the console shows:\n%s", got, err, want)
	}
}
