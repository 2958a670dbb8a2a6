package metrics

import "github.com/prometheus/client_golang/prometheus"

// RegisterAppends registers the number of append requests, which is read on each scrape.
func RegisterAppends(r prometheus.Registerer, read func() int) {
	r.MustRegister(prometheus.NewGaugeFunc(prometheus.GaugeOpts{Namespace: "hawser", Subsystem: "app", Name: "appends",
		Help: "Number of application API requests that are currently streaming text into a state channel."}, func() float64 { return float64(read()) }))
}
