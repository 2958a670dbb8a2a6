package gate

import (
	"bufio"
	"bytes"
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"hawser/cluster/tenants"
	"hawser/proto/names"
	"hawser/proto/support/conditions"
	"hawser/proto/support/ticks"
)

// MaxTenantConnections is the number of connections that a tenant can have to one server.
const MaxTenantConnections = 64

// ClientConfig configures a Clients gate.
type ClientConfig struct {
	// TLS holds the certificate that the gate presents. If it is nil, the gate passes all connections on
	// unchanged, and no tenant can log in.
	TLS *tls.Config
	// RequireTLS makes the gate refuse clients that do not use TLS.
	RequireTLS bool
	// Prefix is the first token of hawser's subjects.
	Prefix string
	// Tenants holds the tenants' credentials. If it is nil, no tenant can log in.
	Tenants *tenants.Registry
	// IsLoading, if set, reports whether the node is still loading the tenants' credentials. A login
	// that fails is then closed without an authorization error, so that the backend retries.
	IsLoading func() bool
	// Keys holds the API keys. If it is nil, no key can log in.
	Keys Keys
	// Admit is called for each message that a tenant publishes to its clients. If it returns an
	// error, the message is refused with the text of that error. It must not block, and may be nil.
	Admit func(tenant string) error
	// User and Password, or Token, are the credentials with which the gate logs in to the server
	// on behalf of a tenant.
	User, Password, Token string
}

// Clients accepts the connections of backends.
type Clients struct {
	*listener
	cfg ClientConfig
	log *conditions.Log

	plaintext                        atomic.Int64
	refusedLogins, refusedOperations atomic.Uint64

	tenantsMu sync.Mutex
	byTenant  map[string]map[*tenantConn]struct{} // guarded by tenantsMu; has no empty entries
}

// Stats describes the connections of a Clients gate.
type Stats struct {
	// Number of connections to the embedded NATS server that do not use TLS. It is 0 if nats.tls is off.
	Plaintext int `metric:"hawser_fabric_plaintext_backends"`
	// Number of connections to the embedded NATS server that use an API key or a tenant's password. It is 0 if
	// nats.tls is off.
	Tenant int `metric:"hawser_fabric_tenant_backends"`
	// Number of connections to the embedded NATS server that were rejected because of TLS, an API key, a tenant's
	// password or a connection limit. It is 0 if nats.tls is off.
	RefusedLogins uint64 `metric:"hawser_fabric_backends_refused_total"`
	// Number of NATS publications and subscriptions that were rejected because an API key, a tenant's password or a
	// tenant's limits do not allow them. It is 0 if nats.tls is off.
	RefusedOperations uint64 `metric:"hawser_fabric_tenant_operations_refused_total"`
}

// NewClients returns a gate that owns socket.
func NewClients(socket net.Listener, cfg ClientConfig, log *conditions.Log) *Clients {
	if cfg.Tenants == nil {
		cfg.Tenants = tenants.NewRegistry()
	}
	return &Clients{
		listener: newListener(socket),
		cfg:      cfg,
		log:      log,
		byTenant: make(map[string]map[*tenantConn]struct{}),
	}
}

// Serve starts to pass connections on to the server's client listener. The server may be on another node.
func (g *Clients) Serve(dial Dialer) {
	g.cfg.Tenants.Watch(func(_, next *tenants.Set) { g.disconnectRevoked(next) })
	g.serve(dial, g.handle)
	if g.cfg.Keys != nil {
		g.running.Go(g.keysLoop)
	}
}

// Stats returns the gate's counters.
func (g *Clients) Stats() Stats {
	s := Stats{
		Plaintext:         int(g.plaintext.Load()),
		RefusedLogins:     g.refusedLogins.Load(),
		RefusedOperations: g.refusedOperations.Load(),
	}
	g.tenantsMu.Lock()
	defer g.tenantsMu.Unlock()
	for _, conns := range g.byTenant {
		s.Tenant += len(conns)
	}
	return s
}

// handle serves one client. The server sends INFO in clear text, the client optionally starts
// TLS, and then the client sends CONNECT.
func (g *Clients) handle(raw net.Conn) {
	server, hangUp, err := g.dialBackend()
	if err != nil {
		return
	}
	defer hangUp()
	if g.cfg.TLS == nil {
		g.endHandshake(raw) // the server limits the time for the login
		passThrough(raw, raw, server, server)
		return
	}
	fromServer := bufio.NewReaderSize(server, bufferBytes)
	maxPayload, err := g.forwardInfo(fromServer, raw)
	if err != nil {
		return
	}
	client, isTLS, err := detectTLS(raw)
	switch {
	case err != nil:
		return
	case isTLS:
		secure := tls.Server(client, g.cfg.TLS)
		if err := secure.HandshakeContext(g.ctx); err != nil {
			g.recordRefusal(raw, fmt.Errorf("TLS handshake: %w", err))
			return
		}
		defer secure.Close()
		client = secure
	case g.cfg.RequireTLS:
		g.recordRefusal(raw, errors.New("the backend does not use TLS, but nats.tls is required"))
		_, _ = client.Write(errorLine("Secure Connection - TLS Required"))
		return
	default:
		g.plaintext.Add(1)
		defer g.plaintext.Add(-1)
	}
	fromClient := bufio.NewReaderSize(client, bufferBytes)
	first, err := fromClient.ReadSlice('\n')
	if err != nil {
		return
	}
	g.endHandshake(raw)
	login := parseLogin(first)
	var key Key
	switch {
	case strings.HasPrefix(login.Password, tenants.NATSPasswordPrefix):
		g.awaitTenants()
	case g.isKey(login.secret()):
		var response []byte
		if key, response, err = g.logInWithKey(login); err != nil {
			g.recordRefusal(raw, err)
			_, _ = timedWriter{client}.Write(response)
			return
		}
		login.User = key.Tenant()
	default:
		if _, err := server.Write(first); err == nil {
			passThrough(client, fromClient, server, fromServer)
		}
		return
	}
	c := newTenantConn(g, login, key, client, server, maxPayload)
	if response, err := g.register(c); err != nil {
		g.recordRefusal(raw, err, "tenant", names.Clip(login.User))
		_, _ = timedWriter{client}.Write(response)
		return
	}
	defer g.unregister(c)
	c.run(login, fromClient, fromServer)
}

// forwardInfo passes the server's INFO line on to the client and adds the offer of TLS. It
// returns the server's limit for the size of a message.
func (g *Clients) forwardInfo(fromServer *bufio.Reader, client io.Writer) (maxPayload int, err error) {
	line, err := fromServer.ReadSlice('\n')
	if err != nil {
		return 0, err
	}
	var info map[string]json.RawMessage
	if err := json.Unmarshal(bytes.TrimPrefix(line, []byte("INFO ")), &info); err != nil {
		return 0, err
	}
	if err := json.Unmarshal(info["max_payload"], &maxPayload); err != nil {
		return 0, err
	}
	offer := "tls_available"
	if g.cfg.RequireTLS {
		offer = "tls_required"
	}
	info[offer] = json.RawMessage("true")
	delete(info, "client_ip")                            // this field and the next two describe the loopback connection
	info["host"], _ = json.Marshal(g.Addr().IP.String()) // encoding a string or a number cannot fail
	info["port"], _ = json.Marshal(g.Addr().Port)
	text, err := json.Marshal(info)
	if err != nil {
		return 0, err
	}
	_, err = fmt.Fprintf(client, "INFO %s\r\n", text)
	return maxPayload, err
}

// connectOptions holds the fields of CONNECT that a tenant may set.
type connectOptions struct {
	Verbose      *bool  `json:"verbose,omitempty"`
	Echo         *bool  `json:"echo,omitempty"`
	Headers      bool   `json:"headers"`
	NoResponders bool   `json:"no_responders"`
	Protocol     int    `json:"protocol"`
	Name         string `json:"name,omitempty"`
	Lang         string `json:"lang,omitempty"`
	Version      string `json:"version,omitempty"`
	User         string `json:"user,omitempty"`
	Password     string `json:"pass,omitempty"`
	Token        string `json:"auth_token,omitempty"`
}

// parseLogin returns the fields of a CONNECT line, or the zero value for any other line.
func parseLogin(line []byte) (o connectOptions) {
	const verb = "CONNECT"
	if len(line) < len(verb) || !bytes.EqualFold(line[:len(verb)], []byte(verb)) ||
		json.Unmarshal(line[len(verb):], &o) != nil {
		return connectOptions{}
	}
	return o
}

const (
	// tenantsWait is shorter than the 2s in which the server expects a login.
	tenantsWait = 1500 * time.Millisecond
	tenantsPoll = 10 * time.Millisecond
)

// awaitTenants delays a login until a starting node has loaded its tenants. If its connection were
// closed instead, nats.js would wait for its timeout of 20s before it tries again.
func (g *Clients) awaitTenants() {
	ctx, cancel := context.WithTimeout(g.ctx, tenantsWait)
	defer cancel()
	_ = ticks.Await(ctx, tenantsPoll, func() bool { return g.cfg.Tenants.Current().Known() }) // register checks again
}

// register checks the password of c, if it has one, and adds c to its tenant's connections. If it
// returns an error, it also returns the response for the client.
func (g *Clients) register(c *tenantConn) (response []byte, err error) {
	g.tenantsMu.Lock() // held while the set is read, so that disconnectRevoked cannot miss c
	defer g.tenantsMu.Unlock()
	if c.key == nil {
		if response, err := g.checkPassword(c); err != nil {
			return response, err
		}
	}
	if len(g.byTenant[c.tenant]) >= MaxTenantConnections {
		err := fmt.Errorf("a tenant can have at most %d NATS connections to each node", MaxTenantConnections)
		return errorLine("maximum connections exceeded: " + err.Error()), err
	}
	if g.byTenant[c.tenant] == nil {
		g.byTenant[c.tenant] = make(map[*tenantConn]struct{})
	}
	c.pacer, c.decoding = newPacer(), new(sync.Mutex)
	for other := range g.byTenant[c.tenant] {
		c.pacer, c.decoding = other.pacer, other.decoding
	}
	g.byTenant[c.tenant][c] = struct{}{}
	return nil, nil
}

// checkPassword is the part of register that concerns a tenant's password.
func (g *Clients) checkPassword(c *tenantConn) (response []byte, err error) {
	isLoading := g.cfg.IsLoading != nil && g.cfg.IsLoading()
	set := g.cfg.Tenants.Current()
	t := set.Get(c.tenant)
	switch err := checkAccess(t, c.hash); {
	case err == nil:
		c.created = t.Created
		return nil, nil
	case isLoading || !set.Known(): // client libraries stop reconnecting after an authorization error, so none is sent
		return nil, errors.New("this node does not know the cluster's tenants yet")
	default:
		return errorLine(authorizationViolation), err
	}
}

func (g *Clients) unregister(c *tenantConn) {
	g.tenantsMu.Lock()
	defer g.tenantsMu.Unlock()
	delete(g.byTenant[c.tenant], c)
	if len(g.byTenant[c.tenant]) == 0 {
		delete(g.byTenant, c.tenant)
	}
}

// checkAccess returns an error unless the password with the given hash gives access to t, which
// may be nil.
func checkAccess(t *tenants.Tenant, hash tenants.Secret) error {
	switch {
	case t == nil:
		return errors.New("the user name is not a registered tenant")
	case !t.NATS.Accepts(hash):
		return errors.New("the password is not one of the tenant's NATS credentials")
	case t.IsSuspended():
		return errors.New("the tenant is suspended")
	}
	return nil
}

// disconnectRevoked ends the connections whose passwords could not log in under the given set.
func (g *Clients) disconnectRevoked(set *tenants.Set) {
	g.disconnectIf(func(c *tenantConn) bool {
		if c.key != nil {
			return false
		}
		t := set.Get(c.tenant)
		return checkAccess(t, c.hash) != nil || t.Created != c.created
	})
}

func (g *Clients) disconnectIf(isRevoked func(*tenantConn) bool) {
	g.tenantsMu.Lock()
	defer g.tenantsMu.Unlock()
	for _, conns := range g.byTenant {
		for c := range conns {
			if isRevoked(c) {
				c.revoke()
			}
		}
	}
}

func (g *Clients) recordRefusal(conn net.Conn, err error, attrs ...any) {
	g.refusedLogins.Add(1)
	const message = "rejected a backend's connection to embedded NATS"
	g.log.Event(slog.LevelWarn, message, message, append(attrs, "remote", conn.RemoteAddr(), "err", err)...)
}

// authorizationViolation is the error that client libraries recognize as a refused login.
const authorizationViolation = "Authorization Violation"

var lineBreaks = strings.NewReplacer("\r", " ", "\n", " ")

// errorLine returns the -ERR operation with the given text.
func errorLine(text string) []byte { return []byte("-ERR '" + lineBreaks.Replace(text) + "'\r\n") }
