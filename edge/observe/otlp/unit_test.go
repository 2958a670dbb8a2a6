package otlp

import (
	"testing"
	"time"

	dto "github.com/prometheus/client_model/go"
)

func TestMetricsHaveUnits(t *testing.T) {
	for name, want := range map[string]string{"hawser_edge_handshake_seconds": "s", "process_cpu_seconds_total": "s", "hawser_edge_read_bytes_total": "By",
		"hawser_fabric_bytes_in_total": "By", "hawser_cluster_health_ratio": "1", "hawser_fabric_messages_in_total": "", "hawser_edge_sockets": ""} {
		all := convertMetrics([]*dto.MetricFamily{{Name: &name, Type: dto.MetricType_GAUGE.Enum()}}, time.Now(), time.Now())
		if got := all[0].GetUnit(); got != want {
			t.Errorf("%s: got unit %q, want %q", name, got, want)
		}
	}
}
