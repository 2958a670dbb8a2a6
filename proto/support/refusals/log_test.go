package refusals

import (
	"bytes"
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"time"
)

var start = time.Unix(1e9, 0)

func newTestLog() (*Log, *bytes.Buffer) {
	text := new(bytes.Buffer)
	return NewLog(slog.New(slog.NewJSONHandler(text, nil))), text
}

func noDetails() []string { return nil }

func TestEachCauseIsLoggedOncePerInterval(t *testing.T) {
	l, text := newTestLog()
	for _, step := range []struct {
		after  time.Duration
		r      Refusal
		logged bool
	}{
		{0, Refusal{Reason: "a", Problem: `"x" expired 5s ago`}, true},
		{0, Refusal{Reason: "a", Problem: `"y\"z" expired 12m ago`}, false},
		{0, Refusal{Reason: "b", Problem: `"x" expired 5s ago`}, true},
		{0, Refusal{Reason: "a", Scope: "s", Problem: `"x" expired 5s ago`}, true},
		{time.Minute, Refusal{Reason: "a", Problem: "missing"}, true},
		{time.Minute, Refusal{Reason: "a", Problem: "missing", Advice: "send it"}, true},
		{time.Minute, Refusal{Reason: "a", Problem: "missing", Subject: "1"}, true},
		{time.Minute, Refusal{Reason: "a", Problem: "missing", Subject: "2"}, true},
		{Interval - time.Second, Refusal{Reason: "a", Problem: `"x" expired 5s ago`}, false},
		{Interval, Refusal{Reason: "a", Problem: `"x" expired 5s ago`}, true},
		{Interval, Refusal{Reason: "a", Problem: "missing"}, false},
	} {
		text.Reset()
		asked := false
		l.Record(start.Add(step.after), step.r, func() []string { asked = true; return nil })
		if logged := text.Len() > 0; logged != step.logged || asked != step.logged {
			t.Errorf("%+v: got %q, and details asked: %v", step, text, asked)
		}
	}
}

func TestFloodIsBounded(t *testing.T) {
	l, text := newTestLog()
	for n := range 10_000 {
		l.Record(start, Refusal{Reason: "origin", Subject: fmt.Sprint(n)}, noDetails)
	}
	if got := strings.Count(text.String(), "\n"); got != MaxCauses+1 || !strings.Contains(text.String(), "omitting") {
		t.Errorf("got %d lines, want %d and a notice", got, MaxCauses)
	}
	text.Reset()
	l.Record(start, Refusal{Reason: "other"}, noDetails)
	l.Record(start.Add(Interval), Refusal{Reason: "origin", Subject: "later"}, noDetails)
	if got := strings.Count(text.String(), Message); got != 2 {
		t.Errorf("got %q, want the flood to hide neither another reason nor the next hour", text)
	}
	for n := range 2 * maxKinds {
		l.Record(start, Refusal{Reason: fmt.Sprint(n)}, noDetails)
	}
	if len(l.kinds) != maxKinds {
		t.Errorf("got %d kinds, want %d", len(l.kinds), maxKinds)
	}
}

func TestClientTextIsCleaned(t *testing.T) {
	l, text := newTestLog()
	secrets := []string{"eyJhbGciOiJIUzI1NiJ9.e30.c2ln", "hwk_the-key", strings.Repeat("0f", 16)}
	l.Record(start, Refusal{Reason: "a", Problem: strings.Join(secrets, " ")}, func() []string {
		return []string{"user", "", "origin", "x\x1b[2J\u202e\u009b" + strings.Repeat("x.", 10_000)}
	})
	got := text.String()
	if strings.Count(got, "[redacted]") != len(secrets) || strings.Contains(got, "user") {
		t.Errorf("got %s, want no credentials and no empty attribute", got)
	}
	if strings.ContainsAny(got, "\u202e\u009b") || strings.Contains(got, `\u001b`) || len(got) > 2*maxTextBytes {
		t.Errorf("got %q, want a short line without control characters", got)
	}
}
