package metrics

import (
	"strconv"

	"github.com/prometheus/client_golang/prometheus"

	"hawser/edge/backend/api"
)

// appMetrics are the metrics of the application API other than those of whole calls.
type appMetrics struct {
	appPublications                        prometheus.Counter
	appItemErrors, appRejected, appEvicted *prometheus.CounterVec
}

func newAppMetrics(f factory) appMetrics {
	m := appMetrics{
		appPublications: f.counter("app", "publications_total", "Publications accepted through the API. Each channel of a broadcast and each publish command of a batch counts."),
		appItemErrors:   f.counters("app", "item_errors_total", "Failed items of broadcast, batch and count calls, by error code. The call itself has status 200.", "code"),
		appRejected:     f.counters("app", "calls_rejected_total", "API requests rejected at a concurrency limit, by limit.", "reason"),
		appEvicted:      f.counters("app", "connections_evicted_total", "API connections closed to make room for new ones, by the state of the closed connection.", "reason"),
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

// AppPublished implements app.Recorder.
func (m *Metrics) AppPublished() { m.appPublications.Inc() }

// AppItemFailed implements app.Recorder.
func (m *Metrics) AppItemFailed(code int) { m.appItemErrors.WithLabelValues(strconv.Itoa(code)).Inc() }

// AppCallRejected implements app.Recorder.
func (m *Metrics) AppCallRejected(reason api.Rejection) {
	m.appRejected.WithLabelValues(string(reason)).Inc()
}

// AppConnectionEvicted implements app.Recorder.
func (m *Metrics) AppConnectionEvicted(reason api.Eviction) {
	m.appEvicted.WithLabelValues(string(reason)).Inc()
}
