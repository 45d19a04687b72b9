package web

import (
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"testing"
	"time"

	"quorate/cluster/access"
	"quorate/cluster/api/apipb"
	chromium "quorate/test/browser"
	"quorate/ui/console/kit"
)

// BenchmarkPages opens pages for 64 nodes and 4,000 VMs in Chromium. It reports the time to first paint and
// the cost of an update: script, style and layout, and the CPU time of these and of painting. In the summary
// a node fails; in the list all rows change, and the page with the charts of a year becomes that of another VM.
func BenchmarkPages(b *testing.B) {
	for _, test := range []struct{ name, path, other string }{
		{"summary", "/", "/"},
		{"machines", "/machines", "/machines?from=2000"},
		{"year", "/machine?name=vm-0612&range=year", "/machine?name=vm-0613&range=year"},
	} {
		b.Run(test.name, func(b *testing.B) {
			c, s := serve(b, annotatedFake(&fake{large: 62, plain: true}))
			k := sign(secret, session{User: "anna", Ends: time.Now().Add(time.Hour).Unix()})
			pages := c.Handler()
			s.Config.Handler = http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				r.AddCookie(&http.Cookie{Name: cookie, Value: k})
				pages.ServeHTTP(w, r)
			})
			after := contentAfterALoss(b, test.other)
			w := chromium.Start(b, chromium.Options{Hosts: []string{"127.0.0.1"}, Width: 1920, Height: 1080})
			var paints, updates, work []float64
			for b.Loop() {
				w.Open(s.URL + test.path)
				w.Until("see something", `performance.getEntriesByName("first-contentful-paint").length`)
				paints = append(paints, w.Number(`performance.getEntriesByName("first-contentful-paint")[0].startTime`))
				script := `(() => {
  const main = document.querySelector("main"), html = ` + after + `, before = main.textContent
  const began = performance.now()
  update(main, html)
  document.body.getBoundingClientRect()
  const took = performance.now() - began
  if (main.textContent === before) throw new Error("the page has not changed")
  return new Promise(painted => requestAnimationFrame(() => setTimeout(painted, 0, took)))
})()`
				took := w.ProcessorTime(func() { updates = append(updates, w.Number(script)) })
				work = append(work, took.Seconds()*1000)
			}
			for unit, all := range map[string][]float64{"paint": paints, "update": updates, "update-cpu": work} {
				slices.Sort(all)
				b.ReportMetric(all[len(all)/2], "ms/"+unit+"-p50")
				b.ReportMetric(all[len(all)-1], "ms/"+unit+"-max")
			}
		})
	}
}

// contentAfterALoss is what the server sends for a page when the node a30 has failed, as JSON.
func contentAfterALoss(b *testing.B, path string) string {
	f := annotatedFake(&fake{large: 62, plain: true})
	f.change(func(s *apipb.StatusResponse) {
		kit.NodeNamed(s, "a30").State = "down"
		for i, g := range s.Groups {
			if g.Owner == "a30" {
				g.Owner, g.State = fmt.Sprintf("a%02d", 31+i%32), "starting"
			}
		}
	})
	f.withCertificate = access.Caller{Role: access.Administrator, User: "anna"}
	_, s := serve(b, f)
	res, err := s.Client().Get(s.URL + "/live?page=" + url.QueryEscape(path))
	if err != nil {
		b.Fatal(err)
	}
	defer res.Body.Close()
	return strings.TrimSpace(strings.TrimPrefix(firstContent(b, res.Body), "data: "))
}
