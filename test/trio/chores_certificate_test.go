package trio

import (
	"fmt"
	"os/exec"
	"strings"
	"testing"

	"quorate/test/kit/pebble"
	"quorate/test/kit/port"
	"quorate/test/kit/skip"
)

const certificateIsShown = "All nodes show the new certificate for " + consoleName

func TestChoreCertificateFromFiles(t *testing.T) {
	skip.UnlessChores(t)
	dir := t.TempDir()
	openssl := func(args string) string {
		cmd := exec.CommandContext(t.Context(), "/usr/bin/openssl", strings.Fields(args)...)
		cmd.Dir = dir
		out, err := cmd.Output()
		if err != nil {
			t.Fatalf("openssl %s: %v", args, err)
		}
		return string(out)
	}
	sign := func(serial int) string {
		return openssl(fmt.Sprint("x509 -req -in request -CA ca -CAkey ca.key -copy_extensions copy -days 90 -set_serial ", serial))
	}
	asOnWindows := func(text string) string { return "\ufeff" + strings.ReplaceAll(text, "\n", "\r\n") }
	openssl("req -x509 -newkey rsa:2048 -noenc -keyout ca.key -out ca -days 365 -subj /CN=CorpCA")
	openssl("req -newkey rsa:2048 -noenc -keyout key -out request -subj /CN=console -addext subjectAltName=DNS:" + consoleName)
	c := Start(t)
	o := ownerInChromium(t, c)
	upload := func(result string, serial int64, password string, files ...string) {
		o.Begin("/settings", "Upload")
		o.Attach(files...)
		o.Confirm(result, "Password of the files", password)
		for _, n := range c.Nodes {
			c.Until(fmt.Sprint(n.Name, " shows certificate ", serial), func() bool {
				return shownCertificate(t, n, consoleName).SerialNumber.Int64() == serial
			})
		}
	}

	writeInto(t, dir, "leaf", sign(101))
	pfx := openssl("pkcs12 -export -in leaf -inkey key -certfile ca -passout pass:пароль")
	upload(certificateIsShown, 101, "пароль", pfx)
	upload(certificateIsShown, 102, "", asOnWindows(sign(102)), asOnWindows(openssl("pkey -in key")))
	upload("failed", 102, "mistyped", pfx)

	o.Begin("/settings", "Make a signing request", "Names", consoleName)
	o.Confirm("Give this request to your CA")
	writeInto(t, dir, "request", o.Run(`fetch(document.querySelector("a[href^='/job/file']").href).then(r => r.text())`))
	writeInto(t, dir, "leaf", sign(103))
	upload(certificateIsShown, 103, "", openssl("crl2pkcs7 -nocrl -certfile leaf -certfile ca -outform DER"))
}

// TestChoreCertificateByACME orders at s1, while the name leads to s3.
func TestChoreCertificateByACME(t *testing.T) {
	skip.UnlessChores(t)
	challengePort := port.Reserve(t)
	directory, authority := pebble.Start(t, challengePort)
	c := Servers(t)
	for i, n := range c.Nodes {
		n.Stop()
		n.opt.ChallengeListen = fmt.Sprintf("127.0.0.%d:%d", len(c.Nodes)-i, challengePort)
		n.Start()
	}
	c.Create()
	o := ownerInChromium(t, c)
	o.Begin("/settings", "Order by ACME", "Names", consoleName, "ACME server", directory)
	o.Attach(authority)
	o.Confirm(certificateIsShown)
	for _, n := range c.Nodes {
		c.Until(n.Name+" shows Pebble's certificate", func() bool {
			return strings.HasPrefix(shownCertificate(t, n, consoleName).Issuer.CommonName, "Pebble")
		})
	}
	o.Visit("/settings")
	o.Sees(directory)
}
