package metrics_test

import (
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"hawser/actors/ports"
	"hawser/edge/auth"
	"hawser/edge/observe/metrics"
	"hawser/edge/transport/admission"
	"hawser/proto/cause"
)

// TestCounts calls each recorder method once and verifies the resulting values.
func TestCounts(t *testing.T) {
	registry := prometheus.NewRegistry()
	m := metrics.New(registry)
	m.Opened()
	m.Closed(cause.Kicked, cause.EndOperator, time.Second, "")
	m.Closed(cause.Code(4999), cause.EndClose, time.Second, "") // a code defined by the client
	m.Command("subscribe")
	m.CommandError(404)
	m.CommandError(1234) // a code defined by the backend
	m.Delivered(3, 300)
	m.Dropped(ports.DropSlow, 2)
	m.Recovered(ports.RecoveredHot)
	m.HotEvicted(4)
	m.Refused(admission.RefuseOrigin)
	m.Refused(admission.RefuseEarly)
	m.Secured(true)
	m.StreamCommand("secret")
	m.Handshake(time.Millisecond, true)
	m.Wrote(16, 1600, true)
	m.Read(7)
	m.Verified(auth.ReasonExpired)
	m.Canary(time.Millisecond)
	c := m.Totals()
	if c.Opened != 1 || c.Closed[cause.Kicked] != 1 || c.Delivered != 3 || c.Dropped != 2 ||
		c.Refused != 2 || c.Received != 1 ||
		c.ReceivedSize != 7 || c.Written != 1600 || c.Trips != 1 || c.TripTime != time.Millisecond {
		t.Errorf("got totals %+v, want what was counted", c)
	}
	got := gather(t, registry)
	for sample, want := range map[string]float64{
		"hawser_actors_opened_total":                1,
		"hawser_actors_closed_total kicked":         1,
		"hawser_actors_closed_total client_closed":  1,
		"hawser_actors_ended_total operator":        1,
		"hawser_actors_closed_total replaced":       0, // exists from startup, because rate() needs an initial sample
		"hawser_actors_lifetime_seconds":            2,
		"hawser_actors_commands_total subscribe":    1,
		"hawser_actors_command_errors_total 404":    1,
		"hawser_actors_command_errors_total app":    1,
		"hawser_actors_publications_total":          1,
		"hawser_actors_fanout_connections":          1,
		"hawser_actors_deliveries_total":            3,
		"hawser_actors_delivery_bytes_total":        300,
		"hawser_actors_dropped_total slow_consumer": 2,
		"hawser_actors_recoveries_total hot":        1,
		"hawser_actors_recoveries_total lost":       0,
		"hawser_actors_hot_evictions_total":         4,
		"hawser_edge_refused_total origin":          1,
		"hawser_edge_refused_total full":            0,
		"hawser_edge_tls_handshakes_total resumed":  1,
		"hawser_edge_tls_handshakes_total full":     0,
		"hawser_edge_stream_commands_total secret":  1,
		"hawser_edge_early_data_total taken":        1,
		"hawser_edge_early_data_total refused":      1,
		"hawser_edge_handshakes_total":              1,
		"hawser_edge_handshake_seconds":             1,
		"hawser_edge_writes_total":                  1,
		"hawser_edge_written_frames_total":          16,
		"hawser_edge_written_bytes_total":           1600,
		"hawser_edge_blocked_writes_total":          1,
		"hawser_edge_read_messages_total":           1,
		"hawser_edge_read_bytes_total":              7,
		"hawser_auth_verifications_total expired":   1,
		"hawser_fabric_canary_seconds":              1,
	} {
		if value, found := got[sample]; !found || value != want {
			t.Errorf("%s: got %v (there: %v), want %v", sample, value, found, want)
		}
	}
}

// gather returns every sample, keyed by its name and label values. For a histogram, the
// value is the number of observations.
func gather(t *testing.T, registry *prometheus.Registry) map[string]float64 {
	t.Helper()
	families, err := registry.Gather()
	if err != nil {
		t.Fatal(err)
	}
	samples := map[string]float64{}
	for _, family := range families {
		for _, m := range family.Metric {
			name := family.GetName()
			for _, label := range m.Label {
				name += " " + label.GetValue()
			}
			if m.Histogram != nil {
				samples[name] = float64(m.Histogram.GetSampleCount())
			} else {
				samples[name] = m.Counter.GetValue()
			}
		}
	}
	return samples
}
