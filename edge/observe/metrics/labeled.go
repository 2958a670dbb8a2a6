package metrics

import "github.com/prometheus/client_golang/prometheus"

// A labeledCounter is a counter with one label that is incremented for every message. It finds the
// expected series without the validation, the lock and the allocation of WithLabelValues.
type labeledCounter struct {
	*prometheus.CounterVec
	prepared map[string]prometheus.Counter // read-only after New
}

// prepare creates the series for a label value. Only New may call it.
func (c *labeledCounter) prepare(value string) {
	if c.prepared == nil {
		c.prepared = make(map[string]prometheus.Counter)
	}
	c.prepared[value] = c.WithLabelValues(value)
}

func (c *labeledCounter) with(value string) prometheus.Counter {
	if series := c.prepared[value]; series != nil {
		return series
	}
	return c.WithLabelValues(value)
}
