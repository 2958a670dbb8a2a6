package journal

import (
	"context"
	"math/rand/v2"
	"sync"
	"testing"
	"time"

	clusterv1 "hawser/proto/cluster/v1"
	"hawser/proto/support/wakeup"
	"hawser/tests/testkit"
)

// TestBatchPace queues records at a steady rate for a second, on a simulated clock.
func TestBatchPace(t *testing.T) {
	const ms = time.Millisecond
	for _, c := range []struct {
		name        string
		gap, wait   time.Duration
		wantBatches int           // at most
		wantDelay   time.Duration // at most
	}{
		{"rare records", 100 * ms, DefaultWait, 10, 0},
		{"steady records", 7500 * time.Microsecond, DefaultWait, 41, batchInterval},
		{"full batches", 50 * time.Microsecond, DefaultWait, 80, 13 * ms},
		{"short wait", ms, 10 * ms, 201, 5 * ms},
	} {
		testkit.Bubble(t, func(t *testing.T) {
			batches, delay := paceRecords(t, c.wait, func(queue func()) {
				for range time.Second / c.gap {
					<-time.After(c.gap)
					queue()
				}
			})
			if batches > c.wantBatches || delay > c.wantDelay {
				t.Errorf("%s: got %d batches and a delay of %v, want at most %d and %v",
					c.name, batches, delay, c.wantBatches, c.wantDelay)
			}
		})
	}
}

// TestLullEndsBatch covers a record that follows the previous batch closely, but is the last one.
func TestLullEndsBatch(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		batches, delay := paceRecords(t, DefaultWait, func(queue func()) {
			<-time.After(time.Millisecond)
			queue()
		})
		if batches != 1 || delay != batchLull {
			t.Errorf("got %d batches and a delay of %v, want 1 and %v", batches, delay, batchLull)
		}
	})
}

// TestLoneConnectDoesNotWait covers a client that reconnects again and again, also after a crowd has connected.
func TestLoneConnectDoesNotWait(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		paceConnects(t, func(j *Journal) {
			var crowd sync.WaitGroup
			for range 10 {
				crowd.Go(func() { awaitOpen(j) })
			}
			crowd.Wait()
			<-time.After(overlapMemory)
			for i := range 100 {
				began := time.Now()
				ticket := awaitOpen(j)
				if took := time.Since(began); took > 2*simulatedWrite { // the close record may be ahead
					t.Fatalf("connect %d took %v, want at most %v", i, took, 2*simulatedWrite)
				}
				j.RecordClose(ticket, new(clusterv1.JournalRecord))
				<-time.After(time.Duration(i%20) * time.Millisecond)
			}
		})
	})
}

// TestConcurrentConnectsShareBatches lets 200 independent clients per second connect, for ten seconds.
func TestConcurrentConnectsShareBatches(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		began, random := time.Now(), rand.New(rand.NewPCG(1, 1))
		batches := paceConnects(t, func(j *Journal) {
			var clients sync.WaitGroup
			for range 2000 {
				<-time.After(time.Duration(random.ExpFloat64() * float64(5*time.Millisecond)))
				clients.Go(func() { awaitOpen(j) })
			}
			clients.Wait()
		})
		if most := int(time.Since(began)/batchInterval) * 5 / 4; batches > most { // a lull ends some batches early
			t.Errorf("got %d batches, want at most %d", batches, most)
		}
	})
}

// simulatedWrite is how long paceConnects takes to store a batch.
const simulatedWrite = time.Millisecond

// paceConnects returns the number of batches that a journal without a stream writes during the call of connect.
func paceConnects(t *testing.T, connect func(*Journal)) (batches int) {
	ctx, cancel := context.WithCancel(t.Context())
	j := &Journal{
		cfg:     Config{Wait: DefaultWait, Queue: DefaultQueue},
		ctx:     ctx,
		kick:    make(chan struct{}, 1),
		current: new(segmentState),
	}
	var loop sync.WaitGroup
	loop.Go(func() {
		for j.waitForBatch() {
			b := j.nextBatch()
			<-time.After(simulatedWrite)
			j.finishBatch(b)
			batches++
		}
	})
	func() {
		defer loop.Wait()
		defer cancel()
		connect(j)
	}()
	return batches
}

// awaitOpen records a new connection, and waits until it may proceed.
func awaitOpen(j *Journal) *Ticket {
	written := make(chan struct{})
	ticket := j.RecordOpen(new(clusterv1.JournalRecord), func(error) { close(written) })
	<-written
	return ticket
}

// paceRecords returns the number of batches for the records that produce queues, and the longest wait of a record.
func paceRecords(t *testing.T, wait time.Duration, produce func(queue func())) (batches int, delay time.Duration) {
	ctx, cancel := context.WithCancel(t.Context())
	j := &Journal{cfg: Config{Wait: wait}, ctx: ctx, kick: make(chan struct{}, 1), current: new(segmentState)}
	var oldest time.Time // guarded by j.mu
	var loop sync.WaitGroup
	loop.Go(func() {
		for j.waitForBatch() {
			j.mu.Lock()
			j.queue, batches, delay = nil, batches+1, max(delay, time.Since(oldest))
			j.mu.Unlock()
		}
	})
	produce(func() {
		j.mu.Lock()
		defer j.mu.Unlock()
		if len(j.queue) == 0 {
			oldest = time.Now()
		}
		j.queue = append(j.queue, &queuedRecord{ticket: new(Ticket)})
		wakeup.Send(j.kick)
	})
	<-time.After(time.Second)
	cancel()
	loop.Wait()
	return batches, delay
}

// TestRecordStatesTheWait covers a client that still waits when its batch is built, and one that has stopped waiting.
func TestRecordStatesTheWait(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		j := &Journal{cfg: Config{Wait: time.Second, Queue: 10}, ctx: t.Context(), current: new(segmentState)}
		resume := func(session string) *clusterv1.JournalRecord {
			r := resumeRecord(session)
			r.TimeMs = time.Now().UnixMilli()
			j.RecordOpen(r, func(error) {})
			return r
		}
		timedOut := resume("timed out")
		<-time.After(time.Second)
		j.releaseDue(time.Now())
		unhindered := resume("unhindered") // the journal is failing, so this client does not wait
		<-time.After(time.Second)
		j.skipWait = false
		waiting := resume("waiting")
		<-time.After(20 * time.Millisecond)
		j.nextBatch()
		if a, b, c := timedOut.GetWaitedMs(), unhindered.GetWaitedMs(), waiting.GetWaitedMs(); a != 1000 || b != 0 || c != 20 {
			t.Errorf("got waits of %d, %d and %d ms, want 1000, 0 and 20", a, b, c)
		}
	})
}
