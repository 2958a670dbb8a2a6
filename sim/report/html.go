package report

import (
	_ "embed"
	"fmt"
	"html/template"
	"io"
	"strings"
	"time"
)

//go:embed report.html
var source string

// pageTemplate is parsed at startup. The template is embedded, so a parse error is a bug in
// this package.
var pageTemplate = template.Must(template.New("report").Funcs(template.FuncMap{
	"style": Style, "count": Count[uint64], "short": formatDuration, "moment": formatElapsed, "dash": countOrDash,
}).Parse(source))

// WriteHTML writes a self-contained HTML report. It includes everything in the text report,
// as well as a timeline and the events around the first violation.
func (r *Result) WriteHTML(w io.Writer) error {
	id, first, broken := r.First()
	relevant, others := r.relevantChecks()
	return pageTemplate.Execute(w, struct {
		*Result
		Outages, Factor string
		First           Broken
		FirstID         string
		IsBroken        bool
		Drawing         drawing
		Values          []value
		Relevant        []Check
		Others          int
	}{
		r, DescribeOutages(r.Figures), r.formatSpeed(), first, id, broken, r.drawTimeline(), r.figureRows(),
		relevant, others,
	})
}

// value is a metric formatted for the HTML report.
type value struct {
	Figure
	Text string
}

func (r *Result) figureRows() (all []value) {
	for _, f := range Figures {
		if v, ok := r.Figures[f.Name]; ok {
			all = append(all, value{f, f.Format(v)})
		}
	}
	return all
}

// Dimensions of the timeline, in SVG view box units.
const (
	drawingWidth = 1000
	margin       = 110 // space for the row labels
	onlineHeight = 70
	rowHeight    = 18
)

// drawing holds the SVG geometry of the timeline.
type drawing struct {
	Width, Height, Margin int
	Online                string // SVG path that plots the number of connected clients
	OnlineY               int    // y coordinate of the baseline of that plot
	Most                  string // highest number of connected clients
	Rows                  []row
	Ticks                 []tick
	Break                 float64 // x coordinate of the first invariant violation, or 0 if there was none
}

// row is one line of the timeline. It shows a node, the Raft leader or a type of fault.
type row struct {
	Name string
	Y    int
	Bars []bar
}

// bar is a period during which the state of a timeline row did not change.
type bar struct {
	X, Width float64
	Class    string
	Label    string // truncated to fit the bar
	Title    string
}

// tick is a label on the time axis.
type tick struct {
	X    float64
	Text string
}

func (r *Result) drawTimeline() drawing {
	d := drawing{Width: drawingWidth, Margin: margin, OnlineY: onlineHeight}
	most := 1e-9
	for _, n := range r.Timeline.Online {
		most = max(most, n)
	}
	d.Most = fmt.Sprintf("%.4g", most)
	var path strings.Builder
	for i, n := range r.Timeline.Online {
		fmt.Fprintf(&path, "%c%.1f %.1f", "ML"[min(i, 1)], r.x(time.Duration(i)*r.Timeline.Part+r.Timeline.Part/2), onlineHeight*(1-n/most))
	}
	d.Online = path.String()
	y := onlineHeight + rowHeight/2
	for _, name := range r.rowNames() {
		d.Rows = append(d.Rows, row{name, y, r.barsForRow(name)})
		y += rowHeight
	}
	d.Height = y + rowHeight
	for _, at := range axisTicks(r.Virtual * 97 / 100) { // leave room for the last label
		d.Ticks = append(d.Ticks, tick{r.x(at), formatClock(at)})
	}
	if _, first, broken := r.First(); broken {
		d.Break = r.x(first.At)
	}
	return d
}

// x returns the horizontal position of the given time on the timeline.
func (r *Result) x(at time.Duration) float64 {
	return margin + (drawingWidth-margin)*min(1, at.Seconds()/max(r.Virtual.Seconds(), 1e-9))
}

// rowNames returns the names of the timeline's rows: the nodes, the leader and then the
// faults. Nodes and faults are in order of appearance.
func (r *Result) rowNames() (names []string) {
	seen := make(map[string]bool)
	var leaders, faults []string
	for _, s := range r.Timeline.Spans {
		switch {
		case seen[s.Row]:
		case s.Fault:
			faults = append(faults, s.Row)
		case strings.HasPrefix(s.Row, "leader"):
			leaders = append(leaders, s.Row)
		default:
			names = append(names, s.Row)
		}
		seen[s.Row] = true
	}
	return append(append(names, leaders...), faults...)
}

func (r *Result) barsForRow(name string) (bars []bar) {
	for _, s := range r.Timeline.Spans {
		if s.Row != name {
			continue
		}
		b := bar{X: r.x(s.From), Class: s.State, Title: fmt.Sprintf("%s %s, %s to %s", name, s.State, formatClock(s.From), formatClock(s.To))}
		b.Width = max(r.x(s.To)-b.X, 1.5)
		switch {
		case s.Fault:
			b.Class, b.Title = "fault", fmt.Sprintf("%s, %s to %s", s.State, formatClock(s.From), formatClock(s.To))
		case strings.HasPrefix(name, "leader"):
			b.Class = "leader"
			const letter = 5.5 // approximate character width
			if room := int(b.Width / letter); room >= 2 {
				b.Label = s.State[:min(room, len(s.State))]
			}
		}
		bars = append(bars, b)
	}
	return bars
}

// axisTicks returns the label times for an axis of the given length. It chooses a round
// interval that produces no more than about ten labels.
func axisTicks(length time.Duration) (all []time.Duration) {
	step := time.Second
	for _, factor := range []time.Duration{5, 2, 3, 2, 5, 2, 3, 2, 6, 4} { // 5 s, 10 s, 30 s, 1 m, 5 m, 10 m, 30 m, 1 h, 6 h, 1 d
		if length/step <= 10 {
			break
		}
		step *= factor
	}
	for at := time.Duration(0); at <= length && len(all) < 50; at += step {
		all = append(all, at)
	}
	return all
}

// formatClock formats a duration as 1:05 or 2:01:05.
func formatClock(d time.Duration) string {
	s := int(d.Seconds())
	if s >= 3600 {
		return fmt.Sprintf("%d:%02d:%02d", s/3600, s/60%60, s%60)
	}
	return fmt.Sprintf("%d:%02d", s/60, s%60)
}
