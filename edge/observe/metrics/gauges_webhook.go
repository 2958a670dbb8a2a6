package metrics

import (
	"github.com/prometheus/client_golang/prometheus"

	"hawser/edge/backend/webhook"
)

// webhooks registers what the node that sends events counts. On the others all is zero.
func (w *watcher) webhooks() {
	counter := func(name, help string, value func(webhook.Stats) uint64) {
		w.add(prometheus.CounterValue, "webhook", name, help, func(s *scrape) float64 { return float64(value(s.webhooks)) })
	}
	counter("sent_total", "Webhook events that a receiver accepted.", func(s webhook.Stats) uint64 { return s.Sent })
	counter("failed_total", "Webhook requests that failed.", func(s webhook.Stats) uint64 { return s.Failed })
	counter("dead_total", "Webhook events that became dead letters; hawser webhook replay sends them again.", func(s webhook.Stats) uint64 { return s.Dead })
	counter("lost_total", "Batches of records that the journal discarded before their webhook events were delivered.", func(s webhook.Stats) uint64 { return s.Lost })
	w.gauge("webhook", "waiting", "Undelivered webhook events in memory.", func(s *scrape) float64 { return float64(s.webhooks.Waiting) })
	w.gauge("webhook", "oldest_seconds", "Age of the oldest undelivered webhook event, in seconds.", func(s *scrape) float64 { return s.webhooks.Oldest.Seconds() })
	w.gauge("webhook", "receivers_down", "Webhook receivers that accept no events.", func(s *scrape) float64 { return float64(s.webhooks.Down) })
	w.gauge("webhook", "failing_users", "Users with a webhook event that has failed and waits for a retry.", func(s *scrape) float64 { return float64(s.webhooks.Failing) })
	w.gauge("webhook", "backlogs", "Failing sessions, users and tenants whose further webhook events wait in the journal.", func(s *scrape) float64 { return float64(s.webhooks.Backlogs) })
}
