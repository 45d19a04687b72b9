package imports

import (
	"bytes"
	"context"
	"encoding/base64"
	"fmt"
	"html"
	"os"
	"path/filepath"
	"regexp"

	"connectrpc.com/connect"

	"quorate/cluster/api/apipb"
	"quorate/cluster/client"
	"quorate/ui/cli/kit"
)

// save writes the files that the flags name. Only the user may read them, because a screenshot may show a secret.
func (c *cmdRehearsalShow) save(ctx context.Context, cl *client.Client, report *apipb.Rehearsal) error {
	if report.Unavailable {
		return kit.NewStatusError(client.ExitRefused, "nothing was saved: "+kit.Sanitize(report.Reason))
	}
	pictures := map[*apipb.RehearsedVm][]byte{}
	for _, v := range report.Vms {
		if !v.HasScreenshot {
			continue
		}
		res, err := cl.Rehearsal.RehearsalScreenshot(ctx, connect.NewRequest(&apipb.RehearsalRequest{Id: report.Id, Number: v.Number}))
		if err != nil {
			return err
		}
		pictures[v] = res.Msg.Png
	}
	if c.screenshots != "" {
		if err := saveScreenshots(c.screenshots, pictures); err != nil {
			return fmt.Errorf("save the screenshots: %w", err)
		}
	}
	if c.html != "" {
		if err := os.WriteFile(c.html, rehearsalHTML(c.app, report, pictures), 0o600); err != nil {
			return fmt.Errorf("save the report: %w", err)
		}
	}
	return nil
}

func saveScreenshots(dir string, pictures map[*apipb.RehearsedVm][]byte) error {
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return err
	}
	unsafe := regexp.MustCompile(`[^\pL\pN_-]+`)
	for v, picture := range pictures {
		name := fmt.Sprintf("%d-%.50s.png", v.Number, unsafe.ReplaceAllString(v.Name, "_"))
		if err := os.WriteFile(filepath.Join(dir, name), picture, 0o600); err != nil {
			return err
		}
	}
	return nil
}

// rehearsalHead begins the HTML report. It is a format for the rehearsal's number.
const rehearsalHead = `<!doctype html>
<html lang="en">
<meta charset="utf-8">
<meta name="viewport" content="width=device-width, initial-scale=1">
<meta http-equiv="Content-Security-Policy" content="default-src 'none'; img-src data:; style-src 'unsafe-inline'">
<title>Rehearsal %[1]d</title>
<style>
:root { color-scheme: light dark; font: 1rem/1.5 system-ui, sans-serif }
body { max-width: 60rem; margin: auto; padding: 1rem; overflow-wrap: anywhere }
section { border-top: 1px solid gray; margin-top: 2rem; break-inside: avoid }
dl { display: grid; grid-template-columns: 7rem 1fr; gap: .25rem 1rem }
dt { font-weight: 600 }
dd { margin: 0 }
img { max-width: 100%%; outline: 1px solid gray }
</style>
<h1>Rehearsal %[1]d</h1>
`

// rehearsalHTML returns a report as a page that needs no other file.
func rehearsalHTML(a *kit.App, report *apipb.Rehearsal, pictures map[*apipb.RehearsedVm][]byte) []byte {
	var page bytes.Buffer
	fmt.Fprintf(&page, rehearsalHead, report.Id)
	rehearsalFacts(a, report).writeHTML(&page)
	for _, v := range report.Vms {
		name := html.EscapeString(kit.Sanitize(v.Name))
		fmt.Fprintf(&page, "<section>\n<h2>%d. %s</h2>\n", v.Number, name)
		rehearsedVMFacts(a, v).writeHTML(&page)
		if picture := pictures[v]; picture != nil {
			fmt.Fprintf(&page, `<img alt="The screen of %s" src="data:image/png;base64,%s">`, name, base64.StdEncoding.EncodeToString(picture))
		}
		page.WriteString("</section>\n")
	}
	return page.Bytes()
}

func (f reportFacts) writeHTML(page *bytes.Buffer) {
	page.WriteString("<dl>\n")
	for _, pair := range f {
		fmt.Fprintf(page, "<dt>%s</dt><dd>%s</dd>\n", pair[0], html.EscapeString(kit.Sanitize(pair[1])))
	}
	page.WriteString("</dl>\n")
}
