package bus

import (
	"errors"
	"sync"

	"hawser/proto/support/conditions"
)

// Outage logs a NATS outage once instead of once per connection, because all of the node's
// NATS connections fail together.
type Outage struct {
	condition *conditions.Condition

	mu   sync.Mutex
	down map[string]bool // keyed by connection name
}

// NewOutage returns an Outage with all connections marked as up.
func NewOutage(log *conditions.Log) *Outage {
	return &Outage{down: make(map[string]bool), condition: log.New(conditions.Kind{
		Began: "NATS connection lost", Over: "NATS connection restored", Brief: "NATS connection briefly interrupted",
		Grace: conditions.DefaultGrace,
	})}
}

// markDown records that a connection is down. err is nil if the cause is unknown.
func (o *Outage) markDown(link string, err error) {
	if o == nil {
		return
	}
	switch {
	case err == nil:
		err = errors.New("connection closed")
	case isLoginFailure(err):
		err = conditions.Permanent(explainLogin(err))
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	o.down[link] = true
	o.condition.Report(err)
}

// markUp records that a connection is up.
func (o *Outage) markUp(link string) {
	if o == nil {
		return
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	if delete(o.down, link); len(o.down) == 0 {
		o.condition.Report(nil)
	}
}
