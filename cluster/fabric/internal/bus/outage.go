package bus

import (
	"errors"
	"fmt"
	"sync"

	"github.com/nats-io/nats.go"

	"hawser/proto/support/conditions"
)

// Outage is one condition for all links: when NATS goes, they all do.
type Outage struct {
	condition *conditions.Condition

	mu   sync.Mutex
	down map[string]bool // by the link's name
}

// NewOutage returns the condition of links that are all up.
func NewOutage(log *conditions.Log) *Outage {
	return &Outage{down: make(map[string]bool), condition: log.New(conditions.Kind{
		Began: "no connection to NATS", Over: "connected to NATS again", Brief: "no connection to NATS for a moment",
		Grace: conditions.DefaultGrace,
	})}
}

// report notes that a link is down; nil: for no known reason.
func (o *Outage) report(link string, err error) {
	if o == nil {
		return
	}
	switch {
	case err == nil:
		err = errors.New("the connection ended")
	case errors.Is(err, nats.ErrAuthorization), errors.Is(err, nats.ErrAuthExpired), errors.Is(err, nats.ErrAuthRevoked):
		err = conditions.Permanent(fmt.Errorf("%w: give nats.user and nats.password, nats.token or nats.credentials_file as the NATS server has them", err))
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	o.down[link] = true
	o.condition.Report(err)
}

// end says that a link is up.
func (o *Outage) end(link string) {
	if o == nil {
		return
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	if delete(o.down, link); len(o.down) == 0 {
		o.condition.Report(nil)
	}
}
