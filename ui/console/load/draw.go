package load

import (
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"quorate/cluster/api/apipb"
	"quorate/ui/console/kit"
)

// drawing has charts with one time axis. Positions are percentages of a chart's width and height.
type drawing struct {
	SinceMs, StepMs int64
	Steps           int
	Charts          []chart
	Ticks           []tick
	Markers         []marker
	// Listed has the latest markers, whose texts are shown below the charts.
	Listed []marker
	// Chosen is the position of the time that the user has chosen, or "".
	Chosen string
}

type chart struct {
	Title, Unit string
	Top, Middle string // the labels of the vertical axis
	Threshold   string // its position, or ""
	Curves      []curve
}

type curve struct {
	Class, Name string
	Line, Area  string // paths
	// Values has the value of each step, or a dash, with spaces between them.
	Values string
	Latest string // empty unless the last steps have a value
}

type tick struct {
	X     string
	AtMs  int64
	Style string // time or date
	Text  string // in UTC, until the page's script converts it
}

type marker struct {
	X, Icon, Tone, Text string
	AtMs                int64
}

const (
	// maxMarkers of one kind fit above a chart. A kind that has more, such as daily backups in a year, is left out.
	maxMarkers = 32
	maxListed  = 6
	// latestSteps is how far back the value in a chart's heading may be. The current step has none until it ends.
	latestSteps = 3
)

func position(percent float64) string { return strconv.FormatFloat(percent, 'f', 2, 64) }

// figure formats a value with about three digits.
func figure(value float64) string {
	scale := 1.0
	if value < 10 {
		scale = 100
	} else if value < 100 {
		scale = 10
	}
	return strconv.FormatFloat(math.Round(value*scale)/scale, 'f', -1, 64)
}

func draw(p *kit.Page, h *apipb.HistoryResponse, s selection) *drawing {
	d := &drawing{SinceMs: h.SinceMs, StepMs: h.StepMs, Steps: int((h.UntilMs - h.SinceMs) / h.StepMs)}
	steps := make([]sample, d.Steps)
	for _, x := range h.Samples {
		if i := int((x.AtMs - h.SinceMs) / h.StepMs); i >= 0 && i < d.Steps {
			steps[i] = x
		}
	}
	for _, kind := range chartKinds {
		if slices.Contains(kind.of, h.Kind) {
			d.Charts = append(d.Charts, drawChart(p, kind, h.Samples, steps))
		}
	}
	d.drawTicks(s.tick)
	d.drawMarkers(p, h.Markers)
	if s.atMs != 0 {
		d.Chosen = position(d.xOf(s.atMs))
	}
	return d
}

func (d *drawing) xOf(atMs int64) float64 {
	return min(100, max(0, 100*float64(atMs-d.SinceMs)/float64(d.StepMs*int64(d.Steps))))
}

func drawChart(p *kit.Page, kind chartKind, samples, steps []sample) chart {
	in, top := kind.scale(samples)
	c := chart{Title: kind.title.In(p.Lang), Unit: in.name.In(p.Lang), Top: figure(top), Middle: figure(top / 2)}
	if kind.threshold != 0 {
		c.Threshold = position(100 - 100*kind.threshold/in.factor/top)
	}
	for i, k := range kind.curves {
		values := make([]float64, len(steps))
		for at, s := range steps {
			values[at] = math.NaN()
			if s != nil && k.value(s) != nil {
				values[at] = *k.value(s) / in.factor
			}
		}
		drawn := drawCurve(values, top)
		drawn.Class, drawn.Name = []string{"first-curve", "second-curve"}[i], k.name.In(p.Lang)
		c.Curves = append(c.Curves, drawn)
	}
	return c
}

// drawCurve connects the middles of the steps, and leaves a gap for each value that is NaN. A run of values reaches the edges of its
// steps, so that a single one is visible.
func drawCurve(values []float64, top float64) (c curve) {
	var line, area, run strings.Builder
	texts := make([]string, len(values))
	x := func(step float64) float64 { return 100 * step / float64(len(values)) }
	begin := 0.0
	for i, value := range values {
		if math.IsNaN(value) {
			texts[i] = "-"
			continue
		}
		texts[i] = figure(value)
		if i >= len(values)-latestSteps {
			c.Latest = texts[i]
		}
		y := 100 - 100*min(1, value/top)
		if run.Len() == 0 {
			begin = x(float64(i))
			fmt.Fprintf(&run, "M%.1f %.1f", begin, y)
		}
		fmt.Fprintf(&run, " %.1f %.1f", x(float64(i)+0.5), y)
		if i+1 == len(values) || math.IsNaN(values[i+1]) {
			fmt.Fprintf(&run, "H%.1f", x(float64(i+1)))
			line.WriteString(run.String())
			fmt.Fprintf(&area, "%sV100H%.1fZ", run.String(), begin)
			run.Reset()
		}
	}
	c.Line, c.Area, c.Values = line.String(), area.String(), strings.Join(texts, " ")
	return c
}

// drawTicks leaves out the labels that would cross the edges of a chart.
func (d *drawing) drawTicks(every time.Duration) {
	style, layout := "time", "15:04"
	if every >= day {
		style, layout = "date", "Jan 2"
	}
	for at := time.UnixMilli(d.SinceMs).Truncate(every); d.xOf(at.UnixMilli()) < 96; at = at.Add(every) {
		if x := d.xOf(at.UnixMilli()); x > 4 {
			d.Ticks = append(d.Ticks, tick{position(x), at.UnixMilli(), style, at.UTC().Format(layout)})
		}
	}
}

func (d *drawing) drawMarkers(p *kit.Page, all []*apipb.HistoryMarker) {
	counts := map[string]int{}
	for _, m := range all {
		counts[m.Kind]++
	}
	looks := map[string]marker{
		"migration": {Icon: "migrate", Tone: "off"}, "backup": {Icon: "backup", Tone: "off"}, "failover": {Icon: "failover", Tone: "bad"},
	}
	for _, m := range all {
		drawn, known := looks[m.Kind]
		if !known || counts[m.Kind] > maxMarkers && m.Kind != "failover" {
			continue
		}
		drawn.X, drawn.AtMs = position(d.xOf(m.AtMs)), m.AtMs
		drawn.Text = p.ReportedText(m.CodedText.Text(m.Text))
		d.Markers = append(d.Markers, drawn)
	}
	d.Listed = d.Markers[max(0, len(d.Markers)-maxListed):]
}
