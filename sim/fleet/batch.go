package fleet

import "time"

// Most of a run's CPU time would be spent on churn: users who come and go, and clients that
// reconnect on their own. While the nodes have ample capacity, these clients do not affect
// each other, so the model computes their churn in batches. Otherwise, it simulates the
// churn in every step and passes every client through admission control.
const (
	maxBatch = time.Minute
	// batchesPerLifetime limits a batch to a small part of the shortest mean lifetime of a
	// connection.
	batchesPerLifetime = 8
	// maxBatchLoad is the highest utilization of the accept rate and of the CPU at which
	// batches are used.
	maxBatchLoad = 0.25
	// contentionLasts is how long batches stay off after clients have competed for a node.
	contentionLasts = 10 * time.Second
	// batchSamples is the number of reconnect times that are drawn for each batch.
	batchSamples = 16
)

// batchLength returns the length of a batch, or 0 if the configuration does not allow
// batches. With weights, nodes reach their load limits even when nothing has failed.
func (c Config) batchLength() time.Duration {
	perNode := c.attemptsPerSecond() / float64(c.Nodes)
	if len(c.Weights) > 0 || perNode*c.handshakeTime(true).Seconds() > maxBatchLoad ||
		c.Edge.AcceptRate > 0 && perNode > maxBatchLoad*float64(min(c.Edge.AcceptRate, c.Edge.AcceptBurst)) {
		return 0
	}
	length := maxBatch
	for _, k := range c.Clients.Kinds {
		for _, mean := range k.lifetimes() {
			if mean > 0 {
				length = min(length, (mean / batchesPerLifetime).Truncate(step))
			}
		}
	}
	return length
}

// noteContention turns batches off for a while, because clients compete for a node.
func (f *fleet) noteContention() { f.contendedUntil = f.now + contentionLasts }

// churnStep simulates the churn up to the current time, unless it can wait for a later batch.
func (f *fleet) churnStep() {
	pending := f.now - f.churnedTo
	switch {
	case f.batch == 0 || f.now < f.contendedUntil:
		if pending > step {
			f.runBatch(pending - step)
		}
		f.closeDepartures()
		f.connectArrivals()
	case pending >= f.batch || f.now%windowLength < step || f.now+step > f.cfg.Length:
		f.runBatch(pending)
	default:
		return
	}
	f.churnedTo = f.now
}

// runBatch simulates the churn of a period that begins at f.churnedTo. Clients that lose
// their network reconnect within the batch.
func (f *fleet) runBatch(length time.Duration) {
	if f.entries.total() == 0 {
		return // no node is serving, so users neither arrive nor notice that they could leave
	}
	for i, k := range f.cfg.Clients.Kinds {
		kind := uint8(i)
		changed := f.closeBatch(f.path, kind, NetworkChanged, k.NetworkChange, length)
		reset := f.closeBatch(f.path, kind, PathReset, k.PathReset, length)
		f.sampleReconnects(kind, NetworkChanged, changed, k.NetworkGap)
		f.sampleReconnects(kind, PathReset, reset, 0)
		if f.now <= f.natsEnd {
			f.ledger.degradedResumes += int64(changed + reset)
		}
		f.openSessions(kind, changed+reset)
		f.closeBatch(f.churn, kind, AppClosed, k.Session, length)
		arrivals := f.drawArrivals(k, f.churnedTo+step, length)
		f.openSessions(kind, arrivals)
		f.ledger.attempts += int64(changed + reset + arrivals)
	}
}

// closeBatch closes the connections with the given mean lifetime that end during a batch,
// and returns their number.
func (f *fleet) closeBatch(d *dice, kind uint8, cause Cause, mean, length time.Duration) (closed int) {
	f.drawDepartures(d, kind, mean, length, func(i, count int) {
		count = min(count, f.nodes[i].online[kind])
		f.nodes[i].add(kind, -count)
		closed += count
	})
	f.ledger.countClosed(cause, closed)
	return closed
}

// sampleReconnects records the reconnect times of clients that are offline for the given
// mean time, and then succeed at their first attempt.
func (f *fleet) sampleReconnects(kind uint8, cause Cause, count int, offline time.Duration) {
	t, costs := f.ledger.tallyFor(cause), &f.cfg.Costs
	cpu := f.cfg.handshakeTime(true)
	for samples := min(count, batchSamples); samples > 0; samples-- {
		n := count / samples
		count -= n
		gap := f.shape.exponential(offline)
		attempt := time.Duration(costs.RoundTrips)*f.rtt[kind][f.shape.index(rttStrata)] + cpu
		t.detection.Add(gap, n)
		t.attempt.Add(attempt, n)
		t.reconnect.Add(attempt, n)
		if gap > f.cfg.Edge.ResumeWindow {
			f.ledger.lost += int64(n)
		}
	}
}
