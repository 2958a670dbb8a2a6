package otlp

import (
	"cmp"
	"context"
	"math/rand/v2"
	"time"

	otlpv1 "hawser/proto/otlp/v1"
	"hawser/proto/support/backoff"
	"hawser/proto/support/ticks"
	"hawser/proto/support/wakeup"
)

// enqueueSpan queues a span for export, or drops it if the queue is full.
func (t *Telemetry) enqueueSpan(s *otlpv1.Span) {
	t.mu.Lock()
	waiting := len(t.spans)
	if waiting < t.cfg.Queue {
		t.spans = append(t.spans, s)
	}
	t.mu.Unlock()
	switch {
	case waiting == t.cfg.Queue:
		t.deps.Recorder.SpansLost(QueueFull, 1)
	case waiting+1 >= t.cfg.Batch || t.cfg.Delay == 0:
		wakeup.Send(t.full)
	}
}

// nextBatch removes and returns up to Config.Batch of the oldest queued spans.
func (t *Telemetry) nextBatch() []*otlpv1.Span {
	t.mu.Lock()
	defer t.mu.Unlock()
	n := min(len(t.spans), t.cfg.Batch)
	batch := t.spans[:n:n]
	t.spans = append([]*otlpv1.Span(nil), t.spans[n:]...) // copy, so that sent spans can be garbage collected
	return batch
}

// spansLoop exports queued spans in batches and resends a batch after a retryable failure.
// New spans are dropped if the queue fills up in the meantime.
func (t *Telemetry) spansLoop(ctx context.Context) {
	c := &client{exporter: t.cfg.Traces, method: "/opentelemetry.proto.collector.trace.v1.TraceService/Export"}
	defer c.close()
	delay := cmp.Or(t.cfg.Delay, DefaultDelay) // if Delay is 0, enqueueSpan wakes the loop for each span
	timer := time.NewTimer(delay)
	defer timer.Stop()
	for {
		select {
		case <-timer.C:
		case <-t.full:
		case <-ctx.Done():
			t.flushSpans(c)
			return
		}
		for batch := t.nextBatch(); len(batch) > 0; batch = t.nextBatch() {
			if !t.sendSpans(ctx, c, batch) {
				t.flushSpans(c, batch...)
				return
			}
		}
		timer.Reset(delay)
	}
}

// sendBackoff is the mean delay between attempts to send a batch.
var sendBackoff = backoff.Policy{First: time.Second, Max: 30 * time.Second}

// sendSpans retries a batch until the collector accepts it or rejects it permanently. It
// returns false if ctx is done first.
func (t *Telemetry) sendSpans(ctx context.Context, c *client, batch []*otlpv1.Span) bool {
	for pause := sendBackoff.First; ; pause = sendBackoff.Next(pause) {
		if t.sendBatch(ctx, c, batch) {
			return true
		}
		wait := max(pause/2+rand.N(pause), c.throttleRemaining())
		if !ticks.Sleep(ctx, wait) {
			return false
		}
	}
}

// sendBatch makes one attempt to send a batch. It returns false if the batch should be
// retried.
func (t *Telemetry) sendBatch(ctx context.Context, c *client, batch []*otlpv1.Span) (done bool) {
	rejected, err := t.send(ctx, Traces, c, &otlpv1.ExportTraceRequest{
		ResourceSpans: []*otlpv1.ResourceSpans{{Resource: t.resource,
			ScopeSpans: []*otlpv1.ScopeSpans{{Scope: t.scope, Spans: batch}}}},
	})
	if isRetryable(err) {
		return false
	}
	lost := len(batch)
	if err == nil {
		lost = int(min(rejected, int64(len(batch))))
	}
	t.deps.Recorder.SpansSent(len(batch) - lost)
	if lost > 0 {
		t.deps.Recorder.SpansLost(Refused, lost)
	}
	return true
}

// flushSpans makes a final attempt to send the given batch and all queued spans at
// shutdown.
func (t *Telemetry) flushSpans(c *client, batch ...*otlpv1.Span) {
	ctx, cancel := context.WithTimeout(context.Background(), shutdownTimeout)
	defer cancel()
	if len(batch) == 0 {
		batch = t.nextBatch()
	}
	for ; len(batch) > 0; batch = t.nextBatch() {
		if c.throttleRemaining() > 0 || !t.sendBatch(ctx, c, batch) {
			t.mu.Lock()
			left := len(t.spans)
			t.mu.Unlock()
			t.deps.Recorder.SpansLost(Stopped, len(batch)+left)
			return
		}
	}
}
