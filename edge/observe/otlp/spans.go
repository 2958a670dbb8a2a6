package otlp

import (
	"cmp"
	"context"
	"math/rand/v2"
	"time"

	otlpv1 "hawser/proto/otlp/v1"
)

// add queues a span.
func (t *Telemetry) add(s *otlpv1.Span) {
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
		select {
		case t.full <- struct{}{}:
		default: // spansLoop has been told
		}
	}
}

// take returns the oldest spans, a batch at most.
func (t *Telemetry) take() []*otlpv1.Span {
	t.mu.Lock()
	defer t.mu.Unlock()
	n := min(len(t.spans), t.cfg.Batch)
	batch := t.spans[:n:n]
	t.spans = append([]*otlpv1.Span(nil), t.spans[n:]...) // not a tail, which would keep what was sent
	return batch
}

// spansLoop sends the spans in batches. One that the collector may take later is sent
// again; meanwhile the queue fills, and then new spans are lost.
func (t *Telemetry) spansLoop(ctx context.Context) {
	c := &client{to: t.cfg.Traces, method: "/opentelemetry.proto.collector.trace.v1.TraceService/Export"}
	defer c.close()
	delay := cmp.Or(t.cfg.Delay, DefaultDelay) // without a delay, add wakes the loop for each span
	timer := time.NewTimer(delay)
	defer timer.Stop()
	for {
		select {
		case <-timer.C:
		case <-t.full:
		case <-ctx.Done():
			t.sendRest(c)
			return
		}
		for batch := t.take(); len(batch) > 0; batch = t.take() {
			if !t.sendSpans(ctx, c, batch) {
				t.sendRest(c, batch...)
				return
			}
		}
		timer.Reset(delay)
	}
}

// Pauses between attempts to send a batch.
const (
	firstPause = time.Second
	lastPause  = 30 * time.Second
)

// sendSpans sends a batch until the collector has taken or refused it. False: ctx ended
// before.
func (t *Telemetry) sendSpans(ctx context.Context, c *client, batch []*otlpv1.Span) bool {
	for pause := firstPause; ; pause = min(2*pause, lastPause) {
		if t.sendBatch(ctx, c, batch) {
			return true
		}
		wait := max(pause/2+rand.N(pause), c.throttled())
		select {
		case <-time.After(wait):
		case <-ctx.Done():
			return false
		}
	}
}

// sendBatch sends a batch once. It returns false if the batch is to be sent again.
func (t *Telemetry) sendBatch(ctx context.Context, c *client, batch []*otlpv1.Span) (done bool) {
	rejected, err := t.send(ctx, Traces, c, &otlpv1.ExportTraceRequest{ResourceSpans: []*otlpv1.ResourceSpans{{Resource: t.resource,
		ScopeSpans: []*otlpv1.ScopeSpans{{Scope: t.scope, Spans: batch}}}}})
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

// sendRest tries once more to send what waits when the node stops: batch, and the queue.
func (t *Telemetry) sendRest(c *client, batch ...*otlpv1.Span) {
	ctx, cancel := context.WithTimeout(context.Background(), stopWithin)
	defer cancel()
	if len(batch) == 0 {
		batch = t.take()
	}
	for ; len(batch) > 0; batch = t.take() {
		if c.throttled() > 0 || !t.sendBatch(ctx, c, batch) {
			t.mu.Lock()
			left := len(t.spans)
			t.mu.Unlock()
			t.deps.Recorder.SpansLost(Stopped, len(batch)+left)
			return
		}
	}
}
