package metrics

import (
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"hawser/actors/session"
)

// BenchmarkEntered measures the cost of one state transition. A connection makes about four
// transitions in its lifetime.
func BenchmarkEntered(b *testing.B) {
	m := New(prometheus.NewRegistry())
	b.ReportAllocs()
	for b.Loop() {
		m.Entered(session.Connecting, session.Connected, 20*time.Millisecond)
	}
}

// TestStates verifies the state metrics for a normal connection and for one that is lost
// while connecting.
func TestStates(t *testing.T) {
	registry := prometheus.NewRegistry()
	m := New(registry)
	m.Opened()
	m.Opened()
	m.Entered(session.Connecting, session.Connected, 20*time.Millisecond)
	m.Entered(session.Connecting, session.Disconnected, time.Second)
	families, err := registry.Gather()
	if err != nil {
		t.Fatal(err)
	}
	got := map[string]float64{}
	for _, f := range families {
		for _, s := range f.Metric {
			name := f.GetName()
			for _, l := range s.Label {
				name += " " + l.GetValue()
			}
			got[name] = s.GetCounter().GetValue() + s.GetGauge().GetValue() + float64(s.GetHistogram().GetSampleCount())
		}
	}
	for name, want := range map[string]float64{
		"conn_state_transition_total DISCONNECTED CONNECTING": 2,
		"conn_state_transition_total CONNECTING CONNECTED":    1,
		"conn_state_transition_total CONNECTED DISCONNECTING": 0, // exists from startup, because rate() needs an initial sample
		"conn_active_count CONNECTING":                        0,
		"conn_active_count CONNECTED":                         1,
		"conn_state_duration_seconds CONNECTING":              2,
	} {
		if value, there := got[name]; !there || value != want {
			t.Errorf("%s: got %v, %v, want %v", name, value, there, want)
		}
	}
}
