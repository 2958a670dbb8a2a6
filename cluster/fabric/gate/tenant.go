package gate

import (
	"bufio"
	"crypto/rand"
	"encoding/json"
	"fmt"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"hawser/cluster/tenants"
)

// tenantConn is a connection with an API key or a tenant's password. Its goroutines are those of
// inbound and outbound.
type tenantConn struct {
	// Immutable after Clients.register.
	scope
	gate       *Clients
	key        Key            // nil if the connection uses a tenant's password
	hash       tenants.Secret // of the password
	created    int64          // Tenant.Created at the time of the login
	client     net.Conn
	server     ServerConn
	maxPayload int
	hasEcho    bool // the client receives its own publications
	pacer      pacer
	// decoding is shared by the connections of a tenant. It limits the memory for authorizing their batches.
	decoding *sync.Mutex

	revoked atomic.Bool
	subs    subscriptions

	mu       sync.Mutex    // held while an operation is written to toClient
	toClient *bufio.Writer // guarded by mu
}

func newTenantConn(
	g *Clients,
	login connectOptions,
	key Key,
	client net.Conn,
	server ServerConn,
	maxPayload int,
) *tenantConn {
	return &tenantConn{
		scope:      newScope(g.cfg.Prefix, login.User),
		gate:       g,
		key:        key,
		hash:       tenants.HashNATSPassword(login.Password),
		client:     client,
		server:     server,
		maxPayload: maxPayload,
		hasEcho:    login.Echo == nil || *login.Echo,
		toClient:   bufio.NewWriterSize(timedWriter{client}, bufferBytes),
	}
}

// run logs in to the server and then filters both directions until the connection ends.
func (c *tenantConn) run(login connectOptions, fromClient, fromServer *bufio.Reader) {
	cfg := &c.gate.cfg
	login.User, login.Password, login.Token = cfg.User, cfg.Password, cfg.Token
	login.Name = "tenant " + c.tenant + " " + login.Name
	text, _ := json.Marshal(login) // encoding strings, numbers and booleans cannot fail
	if _, err := fmt.Fprintf(c.server, "CONNECT %s\r\n", text); err != nil {
		return
	}
	key := rand.Text()
	in := &inbound{tenantConn: c, from: fromClient, to: bufio.NewWriterSize(c.server, bufferBytes), signer: newSigner(key)}
	out := &outbound{tenantConn: c, from: fromServer, signer: newSigner(key)}
	runBothWays(c.client, c.server, in.loop, out.loop)
}

// revoke ends the connection without waiting. Nothing is passed on to the server afterward.
func (c *tenantConn) revoke() {
	c.revoked.Store(true)
	_ = c.server.Close()
	_ = c.client.SetReadDeadline(time.Now())
}

// sendError sends -ERR to the client.
func (c *tenantConn) sendError(text string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	_, _ = c.toClient.Write(errorLine(text))
	_ = c.toClient.Flush() // the error is sticky, so outbound ends the connection
}

// MaxSubscriptions is the number of subscriptions that a tenant's connection can have.
const MaxSubscriptions = 1024

// subscriptions mirrors the server's table of a connection's subscriptions, in order to limit
// their number.
type subscriptions struct {
	mu   sync.Mutex
	byID map[string]*subscription
}

type subscription struct {
	delivered int
	limit     int // the subscription ends after this many messages; 0 means never
}

// add records a subscription. It reports false if there are too many.
func (s *subscriptions) add(id []byte) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.byID[string(id)] != nil {
		return true // the server ignores the duplicate
	}
	if len(s.byID) >= MaxSubscriptions {
		return false
	}
	if s.byID == nil {
		s.byID = make(map[string]*subscription)
	}
	s.byID[string(id)] = new(subscription)
	return true
}

// endAfter makes a subscription end when it has delivered limit messages in total. It reports
// whether the subscription has ended.
func (s *subscriptions) endAfter(id []byte, limit int) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if sub := s.byID[string(id)]; sub != nil && sub.delivered < limit {
		sub.limit = limit
		return false
	}
	delete(s.byID, string(id))
	return true
}

// countDelivery records a message from the server.
func (s *subscriptions) countDelivery(id []byte) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if sub := s.byID[string(id)]; sub != nil {
		if sub.delivered++; sub.delivered == sub.limit {
			delete(s.byID, string(id))
		}
	}
}
