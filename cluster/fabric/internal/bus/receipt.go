package bus

import (
	"context"
	"sync"

	"hawser/cluster/fabric/status"
)

// receipts holds the written messages whose Outgoing.Received has not been called yet. One round trip
// to the server confirms all of them.
type receipts struct {
	kick chan struct{} // wakes receiptLoop; capacity 1, closed by PublishLoop

	mu      sync.Mutex
	pending []receipt // guarded by mu; at most Publisher.maxCount
}

type receipt struct {
	reconnects uint64 // as counted by nats.go before the message was written
	done       func(error)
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
	select {
	case r.kick <- struct{}{}:
	default:
	}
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
		reconnects := p.link.Connection.Stats().Reconnects
		for _, sent := range batch {
			if err != nil || sent.reconnects != reconnects {
				sent.done(status.ErrReceiptLost)
			} else {
				sent.done(nil)
			}
		}
	}
}
