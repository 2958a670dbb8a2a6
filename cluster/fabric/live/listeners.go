package live

import (
	"strings"
	"sync"
	"time"

	"github.com/nats-io/nats.go"

	"hawser/cluster/fabric/internal/bus"
)

const (
	// A node without a server asks its core node about a tenant's listeners at most once per listenersRefresh, and
	// relies on the response for listenersExpiry.
	listenersRefresh, listenersExpiry = time.Second, 2 * time.Second
	// maxListenerTenants limits the responses that are remembered.
	maxListenerTenants = 4096

	responseListeners, responseNoListeners = "1", "0"
	// anySession is a valid session ID that only wildcards match, because no node generates it.
	anySession = "-"
)

// listeners finds out whether anything but the nodes subscribes to a tenant's hw.session
// subjects, such as a backend, its stream or a stand-in. Such a listener would miss the messages that are
// addressed to one node.
//
// A server can only count the subscriptions that match a subject. Each node therefore also subscribes to a
// subject that nobody else uses, and any surplus over that count is a listener.
type listeners struct {
	// Immutable.
	endpoint *bus.Endpoint
	server   Server

	mu      sync.Mutex
	tenants map[string]listenersReport // guarded by mu
}

type listenersReport struct{ askedAt, absentUntil time.Time }

// filters returns the subjects that a node must subscribe to. The first two are equivalent to hw.session.>. That usual
// spelling is avoided, because a server counts the identical subscriptions of another server only once.
func (l *listeners) filters() []string {
	s := &l.endpoint.Subjects
	return []string{s.Session + "*", s.Session + "*.>", s.ListenersOn(l.endpoint.Node) + "*", s.Listeners}
}

// exist reports whether a session's messages may have listeners. A node without a server notices only those of the
// whole tenant. It does not block.
func (l *listeners) exist(tenant, session string) bool {
	core := l.server.CoreInUse()
	if core == "" {
		return l.existOnOwnServer(tenant, session)
	}
	now := time.Now()
	l.mu.Lock()
	report := l.tenants[tenant]
	isDue := now.Sub(report.askedAt) >= listenersRefresh
	if isDue {
		l.record(tenant, listenersReport{askedAt: now, absentUntil: report.absentUntil})
	}
	l.mu.Unlock()
	if isDue {
		l.ask(core, tenant, now)
	}
	return !now.Before(report.absentUntil)
}

func (l *listeners) existOnOwnServer(tenant, session string) bool {
	s := &l.endpoint.Subjects
	nodes := l.server.Interest(s.Listeners)
	return nodes == 0 || l.server.Interest(s.Session+tenant+"."+session) > nodes
}

func (l *listeners) ask(core, tenant string, now time.Time) {
	question := bus.Outgoing{Subject: l.endpoint.Subjects.ListenersOn(core) + tenant}
	l.endpoint.Requests.Send(question, "the core node", now, func(response []byte, _ error) {
		report := listenersReport{askedAt: now}
		if string(response) == responseNoListeners {
			report.absentUntil = now.Add(listenersExpiry)
		}
		l.mu.Lock()
		defer l.mu.Unlock()
		if l.tenants[tenant].askedAt.Equal(now) {
			l.record(tenant, report)
		}
	})
}

// record must be called with mu held.
func (l *listeners) record(tenant string, report listenersReport) {
	if l.tenants == nil || len(l.tenants) >= maxListenerTenants {
		l.tenants = make(map[string]listenersReport)
	}
	l.tenants[strings.Clone(tenant)] = report
}

// ReportListeners responds to a node that asks whether a tenant has listeners.
func (d *Delivery) ReportListeners(m *nats.Msg, tenant string) {
	response := responseNoListeners
	if d.listeners.existOnOwnServer(tenant, anySession) {
		response = responseListeners
	}
	if bus.IsInbox(m.Reply) {
		d.endpoint.Respond(m.Reply, response)
	}
}
