package host

import (
	"errors"
	"log/slog"
	"strings"
	"testing"
	"time"

	"hawser/proto/support/conditions"
)

func TestFailures(t *testing.T) {
	for _, transient := range []bool{false, true} {
		var output strings.Builder
		log := conditions.NewLog(slog.New(slog.NewTextHandler(&output, nil)))
		f := NewFailures(FailureKind{Message: "calls fail", Runbook: "section", Transient: transient}, log)
		start := time.Now()
		at := func(seconds int) time.Time { return start.Add(time.Duration(seconds) * time.Second) }
		for range 1000 {
			f.Record(at(0), errors.New("wrong key"))
		}
		if got := f.Troubles(at(10)); len(got) > 0 {
			t.Errorf("a single burst is a trouble: %v", got)
		}
		if logged := output.Len() > 0; logged == transient {
			t.Errorf("transient %v: after a single burst the log has %q", transient, &output)
		}
		for second := range 40 {
			f.Record(at(second), errors.New("wrong key"))
		}
		if got := f.Troubles(at(60)); len(got) != 1 || got[0].GetWhat() != "calls fail: wrong key" || got[0].GetRunbook() != "section" {
			t.Errorf("sustained failures: got %v", got)
		}
		if lines := strings.Count(output.String(), "level=WARN"); lines != 1 {
			t.Errorf("got %d warnings, want 1: %s", lines, &output)
		}
		if got := f.Troubles(at(70)); len(got) > 0 {
			t.Errorf("the trouble did not clear: %v", got)
		}
		if f.Record(at(80), errors.New("wrong key")); len(f.Troubles(at(80))) > 0 {
			t.Error("one failure after a pause is a trouble")
		}
		log.Close()
	}
}
