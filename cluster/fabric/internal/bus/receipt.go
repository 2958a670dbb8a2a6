package bus

import (
	"context"
	"sync"

	"hawser/cluster/fabric/status"
	"hawser/proto/support/wakeup"
)

// receipts holds the written messages whose Outgoing.Received has not been called yet. One round trip
// to the server confirms all of them.
type receipts struct {
	kick chan struct{} // wakes receiptLoop; capacity 1, closed by PublishLoop

	mu      sync.Mutex
	pending []receipt // guarded by mu; at most Publisher.maxCount
}

type receipt struct {
	dials uint64 // the value of Link.Dials before the message was written
	done  func(error)
}

func (r *receipts) len() int {
	r.mu.Lock()
	defer r.mu.Unlock()
	return len(r.pending)
}

func (r *receipts) add(next receipt) {
	r.mu.Lock()
	r.pending = append(r.pending, next)
	r.mu.Unlock()
	wakeup.Send(r.kick)
}

// receiptLoop confirms the pending messages until kick is closed.
func (p *Publisher) receiptLoop() {
	r := &p.receipts
	for range r.kick {
		r.mu.Lock()
		batch := r.pending
		r.pending = nil
		r.mu.Unlock()
		if len(batch) == 0 {
			continue
		}
		err := p.link.Flush(context.Background())
		isIntact := err == nil && batch[0].dials == p.link.Dials.Load() // the first message is the oldest
		isRecovered := isIntact || p.awaitRecovery()
		dials := p.link.Dials.Load()
		for _, sent := range batch {
			isFlushed := err == nil && sent.dials == dials
			if isRecovered || isFlushed {
				sent.done(nil)
			} else {
				sent.done(status.ErrReceiptLost)
			}
		}
	}
}
