package host

import (
	"github.com/prometheus/client_golang/prometheus"

	"hawser/cluster/acme"
)

var (
	acmeExpiry = prometheus.NewDesc("hawser_edge_acme_expiry_timestamp_seconds",
		"Expiry time of the ACME certificate that this node serves, as a Unix timestamp. The value is 0 if the node has no such certificate.", nil, nil)
	acmeFailing = prometheus.NewDesc("hawser_edge_acme_failing",
		"1 if the ACME certificate cannot be obtained, renewed, shared or saved, and 0 otherwise.", nil, nil)
	acmeOrders = prometheus.NewDesc("hawser_edge_acme_orders_total",
		"Certificate orders that this node has sent to the ACME certificate authority. The state is issued or failed.", []string{"state"}, nil)
	acmeHTTPLimit = prometheus.NewDesc("hawser_edge_acme_http_limit_reached_total",
		"Number of times that the listener at acme.http_listen reached its limit of 256 connections. Further connections wait, so a validation may time out.", nil, nil)
)

// ACME exports the status that it returns as metrics.
type ACME func() acme.Status

var _ prometheus.Collector = ACME(nil)

// Describe implements prometheus.Collector.
func (ACME) Describe(ch chan<- *prometheus.Desc) {
	ch <- acmeExpiry
	ch <- acmeFailing
	ch <- acmeOrders
	ch <- acmeHTTPLimit
}

// Collect implements prometheus.Collector.
func (a ACME) Collect(ch chan<- prometheus.Metric) {
	s, failing := a(), 0.0
	if s.Problem != nil {
		failing = 1
	}
	ch <- prometheus.MustNewConstMetric(acmeExpiry, prometheus.GaugeValue, float64(max(s.Expires.Unix(), 0)))
	ch <- prometheus.MustNewConstMetric(acmeFailing, prometheus.GaugeValue, failing)
	ch <- prometheus.MustNewConstMetric(acmeOrders, prometheus.CounterValue, float64(s.Issued), "issued")
	ch <- prometheus.MustNewConstMetric(acmeOrders, prometheus.CounterValue, float64(s.Failed), "failed")
	ch <- prometheus.MustNewConstMetric(acmeHTTPLimit, prometheus.CounterValue, float64(s.HTTPLimitReached))
}
