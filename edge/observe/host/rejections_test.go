package host

import (
	"strings"
	"testing"

	"hawser/cluster/admin/checkup"
)

func anchorsOf(r *Rejections) string {
	var all []string
	for _, t := range r.Troubles() {
		all = append(all, t.GetRunbook())
	}
	return strings.Join(all, " ")
}

func TestRejections(t *testing.T) {
	for _, c := range []struct {
		name               string
		atLimit            bool
		rejected, accepted uint64
		connections        int
		want               string
	}{
		{"a limit of the node", true, 1, 1000, 1000, "fault"},
		{"one stray attempt", false, 1, 0, 0, ""},
		{"a stray client with backoff", false, 8, 0, 20, ""},
		{"every client", false, 40, 0, 100, "fault"},
		{"a quiet node without a success", false, 4, 0, 0, checkup.UnsureRunbook},
		{"a minority", false, 40, 400, 1000, checkup.UnsureRunbook},
		{"one busy stray client on a large node", false, 40, 0, 100_000, checkup.UnsureRunbook},
		{"background noise", false, 40, 10_000, 100_000, ""},
	} {
		rejected, accepted := uint64(500), uint64(500) // earlier events do not count
		kind := Rejection{Runbook: "fault", Count: func() uint64 { return rejected }}
		if !c.atLimit {
			kind.Accepted = func() uint64 { return accepted }
		}
		r := &Rejections{Kinds: []Rejection{kind}, Lost: func() uint64 { return 0 }, Connections: func() int { return c.connections }}
		r.takeSample()
		rejected, accepted = rejected+c.rejected, accepted+c.accepted
		for range rejectionSamples {
			if r.takeSample(); anchorsOf(r) != c.want {
				t.Fatalf("%s: got %q, want %q", c.name, anchorsOf(r), c.want)
			}
		}
		if r.takeSample(); anchorsOf(r) != "" {
			t.Errorf("%s: got %q after the window", c.name, anchorsOf(r))
		}
	}
}

func TestMassLoss(t *testing.T) {
	var lost uint64
	r := &Rejections{Lost: func() uint64 { return lost }, Connections: func() int { return 50 }}
	run := func(samples int, perSample uint64) string {
		for range samples {
			lost += perSample
			r.takeSample()
		}
		return anchorsOf(r)
	}
	run(1, 0)
	if got := run(1, 5); got != "" {
		t.Errorf("5 of 50 lost: got %q", got)
	}
	if got := run(1, 35); got != "clients-are-lost" {
		t.Errorf("40 of 50 lost: got %q", got)
	}
	if got := run(lossSamples, 0); got != "" {
		t.Errorf("a minute later: got %q", got)
	}
	if got := run(3*lossSamples, 2); got != "" || len(r.samples) > 2*lossSamples+1 {
		t.Errorf("steady churn: got %q with %d samples", got, len(r.samples))
	}
}
