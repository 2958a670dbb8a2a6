//go:build slow

package fleet

import (
	"bytes"
	"encoding/json"
	"html"
	"io"
	"strings"
	"testing"
)

// TestReport_Forms verifies that all three report formats state that the results come from
// a model, and that the JSON survives a round trip.
func TestReport_Forms(t *testing.T) {
	r := run(t, small())
	var text, page, data bytes.Buffer
	for _, write := range []func() error{
		func() error { return r.WriteText(&text) },
		func() error { return r.WriteHTML(&page) },
		func() error { return r.WriteJSON(&data) },
	} {
		if err := write(); err != nil {
			t.Fatal(err)
		}
	}
	if lines := strings.Count(text.String(), "\n"); lines > 80 || !strings.HasPrefix(text.String(), "MODELLED") {
		t.Errorf("text of %d lines: want at most 80, beginning with MODELLED:\n%s", lines, text.String())
	}
	for _, want := range []string{"modelled", "<svg", "process_crashed", "node-1"} {
		if !strings.Contains(page.String(), want) {
			t.Errorf("the page has no %q", want)
		}
	}
	if strings.Contains(page.String(), "NaN") || strings.Contains(page.String(), "://") {
		t.Error("the page has NaN, or needs something from elsewhere")
	}
	checkFormats(t, r, map[string][]string{"text": {"One sample"}, "html": {"One sample"}, "json": {"One sample"}})
	var back Report
	err := json.Unmarshal(data.Bytes(), &back)
	if err != nil || !back.Modelled || back.Closed != r.Closed || len(back.Windows) != 24 {
		t.Errorf("read back: %v, modelled %v, closed %d, %d windows; want %d and 24",
			err, back.Modelled, back.Closed, len(back.Windows), r.Closed)
	}
}

// checkFormats verifies that each format contains all assumptions and the given strings.
func checkFormats(t *testing.T, r *Report, wants map[string][]string) {
	t.Helper()
	for format, write := range map[string]func(io.Writer) error{
		"text": r.WriteText,
		"html": r.WriteHTML,
		"json": r.WriteJSON,
	} {
		var b strings.Builder
		if err := write(&b); err != nil {
			t.Fatal(err)
		}
		got := html.UnescapeString(b.String())
		for _, want := range append(r.Config.Assumptions(), wants[format]...) {
			if !strings.Contains(got, want) {
				t.Errorf("the %s report does not contain %q", format, want)
			}
		}
	}
}
