package metrics

import (
	"strconv"

	"github.com/prometheus/client_golang/prometheus"

	"hawser/edge/backend/api"
)

// appMetrics holds the application API metrics, except for the per-call counts and
// durations.
type appMetrics struct {
	appPublications                        prometheus.Counter
	appItemErrors, appRejected, appEvicted *prometheus.CounterVec
}

func newAppMetrics(f factory) appMetrics {
	m := appMetrics{
		appPublications: f.counter("app", "publications_total", "Number of publications accepted through the application API. A broadcast counts once per channel, and a batch counts once per publish command."),
		appItemErrors:   f.counterVec("app", "item_errors_total", "Number of failed items in application API calls that contain several items (\"broadcast\", \"batch\" and \"count\"), by error code.", "code"),
		appRejected:     f.counterVec("app", "calls_rejected_total", "Number of application API requests rejected because a concurrency limit was reached.", "reason"),
		appEvicted:      f.counterVec("app", "connections_evicted_total", "Number of application API connections closed to make room for new connections. The \"reason\" label is the state of the closed connection.", "reason"),
	}
	for _, code := range errorCodes {
		m.appItemErrors.WithLabelValues(strconv.Itoa(code))
	}
	for _, reason := range api.Rejections {
		m.appRejected.WithLabelValues(string(reason))
	}
	for _, reason := range api.Evictions {
		m.appEvicted.WithLabelValues(string(reason))
	}
	return m
}

// AppPublished implements api.Recorder.
func (m *Metrics) AppPublished() { m.appPublications.Inc() }

// AppItemFailed implements api.Recorder.
func (m *Metrics) AppItemFailed(code int) { m.appItemErrors.WithLabelValues(strconv.Itoa(code)).Inc() }

// AppCallRejected implements api.Recorder.
func (m *Metrics) AppCallRejected(reason api.Rejection) {
	m.appRejected.WithLabelValues(string(reason)).Inc()
}

// AppConnectionEvicted implements api.Recorder.
func (m *Metrics) AppConnectionEvicted(reason api.Eviction) {
	m.appEvicted.WithLabelValues(string(reason)).Inc()
}
