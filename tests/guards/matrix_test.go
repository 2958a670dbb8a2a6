//go:build slow

package guards

import (
	"runtime"
	"slices"
	"testing"

	"hawser/tests/testkit"
)

// entrance is a column of the matrix. It has either a client or a backend protocol.
type entrance struct {
	name    string
	client  *clientProtocol
	backend *backendProtocol
	// tenant is changed by the checks, so entrances that are tested together need different tenants.
	tenant string
	// If linked is true, the client connects to west, while the channels and the backend are in east.
	// If upgraded is true, the node is upgraded in place between the two halves of each check.
	linked, upgraded bool
	byProxy          bool     // the client logs in through the connect proxy
	covers           []string // see TestMatrixCoversTheProduct
}

var (
	webSocket = &entrance{
		name:   "WebSocket",
		client: hawserSocket,
		tenant: "socket",
		covers: []string{"listener edge.listen", "protocol json"},
	}
	httpStream  = &entrance{name: "HTTP stream", client: hawserStream, tenant: "stream"}
	eventSource = &entrance{name: "EventSource", client: hawserEvents, tenant: "events"}
	pusher      = &entrance{
		name:   "Pusher",
		client: pusherSocket,
		tenant: "pusher",
		covers: []string{"protocol pusher", "endpoint pusher"},
	}
	centrifugo = &entrance{
		name:   "Centrifugo",
		client: centrifugoSocket,
		tenant: centrifugoTenant,
		covers: []string{"protocol centrifugo-json", "endpoint centrifugo"},
	}
	link = &entrance{
		name:   "region link",
		client: hawserSocket,
		tenant: "linked",
		linked: true,
		covers: []string{"listener region.listen"},
	}

	// An upgrade carries only WebSockets.
	upgradedSocket     = &entrance{name: "upgraded WebSocket", client: hawserSocket, tenant: "socket", upgraded: true}
	upgradedPusher     = &entrance{name: "upgraded Pusher", client: pusherSocket, tenant: "pusher", upgraded: true}
	upgradedCentrifugo = &entrance{
		name:     "upgraded Centrifugo",
		client:   centrifugoSocket,
		tenant:   centrifugoTenant,
		upgraded: true,
	}

	httpAPI = &entrance{
		name:    "HTTP API",
		backend: httpBackend,
		tenant:  "socket",
		covers:  []string{"listener applications.listen"},
	}
	grpcAPI   = &entrance{name: "gRPC", backend: grpcBackend, tenant: "stream"}
	pusherAPI = &entrance{
		name:    "Pusher API",
		backend: pusherBackend,
		tenant:  "pusher",
		covers:  []string{"gateway pusherapi"},
	}
	centrifugoAPI = &entrance{
		name:    "Centrifugo API",
		backend: centrifugoBackend,
		tenant:  centrifugoTenant,
		covers:  []string{"gateway centrifugoapi"},
	}
	natsLogin = &entrance{
		name:    "NATS",
		backend: natsBackend,
		tenant:  "events",
		covers:  []string{"listener nats.listen"},
	}
	natsKey = &entrance{name: "NATS with a key", backend: natsKeyBackend, tenant: "keyed"}
	outbox  = &entrance{name: "outbox", backend: outboxBackend, tenant: "linked"}

	// The Pusher app of these entrances is a setting of their tenant.
	tenantApp = &entrance{
		name:   "tenant app",
		client: pusherSocket,
		tenant: appTenant,
		covers: []string{"tenant setting pusher"},
	}
	upgradedTenantApp = &entrance{name: "upgraded tenant app", client: pusherSocket, tenant: appTenant, upgraded: true}
	tenantAppAPI      = &entrance{name: "tenant app API", backend: pusherBackend, tenant: appTenant}
)

// rounds lists all entrances. Those of one round are tested together.
var rounds = []struct {
	name      string
	entrances []*entrance
}{
	{"clients", of(webSocket, httpStream, eventSource, pusher, tenantApp, centrifugo, link, rawPath)},
	{"backends", of(httpAPI, grpcAPI, pusherAPI, tenantAppAPI, centrifugoAPI, natsLogin, natsKey, outbox)},
	{"proxies", of(proxied)},
	{"upgrade with proxies", of(upgradedProxied)},
	{"upgrade", of(upgradedSocket, upgradedPusher, upgradedTenantApp, upgradedCentrifugo, upgradedRaw)},
}

// These groups abbreviate the table. Add an entrance to one only if every row that names the group fits it.
var (
	hawserClients     = of(webSocket, httpStream, upgradedSocket)
	pusherClients     = of(pusher, upgradedPusher, tenantApp, upgradedTenantApp)
	centrifugoClients = of(centrifugo, upgradedCentrifugo, proxied, upgradedProxied)
	localClients      = slices.Concat(hawserClients, pusherClients, centrifugoClients, of(eventSource))
	clients           = slices.Concat(localClients, of(link))
	publishers        = slices.Concat(hawserClients, pusherClients, centrifugoClients, of(link))
	callers           = of(httpAPI, grpcAPI, pusherAPI, tenantAppAPI, centrifugoAPI, natsLogin, natsKey)
	backends          = slices.Concat(callers, of(outbox))
)

func of(entrances ...*entrance) []*entrance { return entrances }

// A check tests one guard on one entrance. It opens the connections that it needs, and returns the
// function that shows that the permitted action works and the forbidden action is refused. Only that
// function may change the tenant, and it must undo the change.
type check func(c *cell) (verify func())

// span fills some cells of a row with either a check or the reason why the guard does not apply.
type span struct {
	entrances []*entrance
	check     check
	reason    string
}

func run(c check, groups ...[]*entrance) span {
	return span{entrances: slices.Concat(groups...), check: c}
}

func skip(reason string, groups ...[]*entrance) span {
	return span{entrances: slices.Concat(groups...), reason: reason}
}

var (
	trustedBackends = skip("a backend may use all channels of its tenant, and hooks and filters apply only to clients",
		backends)
	userlessBackend = skip("a backend is not a user and has no session", backends)
	readOnly        = skip("an EventSource cannot send commands", of(eventSource))
)

// guard is a row of the matrix.
type guard struct {
	name   string
	covers []string // see TestMatrixCoversTheProduct
	cells  []span
}

// guards is the matrix. Suspension is the last row, because it closes the connections of the others.
var guards = []guard{
	{"subscribe rules", []string{"access allow", "access token"},
		[]span{run(checkSubscribeRules, clients), commandless, trustedBackends}},
	{"publish rules", []string{"access refuse", "access subscriber"},
		[]span{run(checkPublishRules, publishers), commandless, readOnly, trustedBackends}},
	{"history and presence reads", nil, []span{
		run(checkReads, hawserClients, centrifugoClients, of(link)), commandless,
		skip("the protocol has no command that reads a channel", pusherClients),
		readOnly, trustedBackends}},
	{"state updates and appends", nil, []span{
		run(checkStateUpdates, hawserClients, of(link)), commandless,
		skip("the protocol has no state channels", pusherClients, centrifugoClients),
		readOnly, trustedBackends}},
	{"user channels", []string{"access user"}, []span{run(checkUserChannels, clients), commandless, trustedBackends}},
	{"subscription tokens and signatures", nil, []span{
		run(checkSubscriptionTokens, publishers), commandless,
		skip("the request has no place for a subscription token", of(eventSource)),
		trustedBackends}},
	{"connect hook", []string{"tenant setting hooks"},
		[]span{run(checkConnectHook, clients, rawClients), trustedBackends}},
	{"subscribe hook", []string{"access app"}, []span{run(checkSubscribeHook, clients), commandless, trustedBackends}},
	{"subscribe hook after a signature", nil, []span{
		run(checkSignedSubscribeHook, pusherClients), commandless,
		skip("a subscription token is the backend's decision and replaces the hook", hawserClients,
			centrifugoClients, of(link)),
		skip("the request has no place for a subscription token", of(eventSource)),
		trustedBackends}},
	{"publish hook", nil, []span{run(checkPublishHook, publishers), commandless, readOnly, trustedBackends}},
	{"connect proxy", nil, []span{
		run(checkConnectProxy, of(proxied, upgradedProxied)),
		skip("the proxy is called only for a Centrifugo client without a token", rawClients, hawserClients,
			pusherClients, of(centrifugo, upgradedCentrifugo, eventSource, link)),
		trustedBackends}},
	{"subscribe proxy", nil, []span{run(checkSubscribeProxy, clients), commandless, trustedBackends}},
	{"publish proxy", nil, []span{run(checkPublishProxy, publishers), commandless, readOnly, trustedBackends}},
	{"namespaces", nil, []span{run(checkNamespaces, clients), commandless, trustedBackends}},
	{"subscribe filters", nil, []span{run(checkSubscribeFilter, clients), commandless, trustedBackends}},
	{"publish filters", nil, []span{run(checkPublishFilter, publishers), commandless, readOnly, trustedBackends}},
	{"redaction", nil, []span{run(checkRedaction, clients, rawClients), trustedBackends}},
	{"client events", nil, []span{
		run(checkClientEvents, publishers), commandless,
		skip("a backend's events need no mark", backends),
		readOnly}},
	{"blocks", []string{"cause forbidden"}, []span{run(checkBlocks, clients, rawClients), userlessBackend}},
	{"disconnects", []string{"cause kicked"}, []span{run(checkDisconnects, clients, rawClients), userlessBackend}},
	{"revoked grants", nil, []span{run(checkRevokedGrants, clients, rawClients), userlessBackend}},
	{"a refresh without the grant", nil, []span{
		run(checkNarrowerToken, hawserClients, of(centrifugo, upgradedCentrifugo, link)), commandless, readOnly,
		skip("the client has no token", pusherClients, of(proxied, upgradedProxied)),
		userlessBackend}},
	{"subscription expiry", nil, []span{
		run(checkSubscriptionExpiry, hawserClients, centrifugoClients, of(link)), commandless,
		skip("a signature is valid for one connection, and has no expiry", pusherClients),
		skip("the request has no place for a subscription token", of(eventSource)),
		userlessBackend}},
	{"withdrawn credentials", nil, []span{
		run(checkWithdrawnTokens, hawserClients, centrifugoClients, of(link)),
		run(checkWithdrawnSignature, pusherClients),
		run(checkWithdrawnFollower, of(eventSource)),
		commandless, userlessBackend}},
	{"logouts in other protocols", nil, []span{
		run(checkCentrifugoLogout, of(centrifugo, upgradedCentrifugo)),
		run(checkPusherLogout, pusherClients),
		skip("the row is about the error codes of Centrifugo and the signatures of Pusher", hawserClients, rawClients,
			of(eventSource, link, proxied, upgradedProxied)),
		userlessBackend}},
	{"token expiry", []string{"cause token_expired"}, []span{
		run(checkExpiry, clients, rawClients),
		skip("keys and passwords do not expire", of(httpAPI, grpcAPI, centrifugoAPI, natsLogin, natsKey, outbox)),
		run(checkSignatureAge, of(pusherAPI, tenantAppAPI))}},
	{"origins", []string{"tenant setting origins"}, []span{
		run(checkOrigins, clients, rawClients),
		skip("a backend is not a web page, and a browser does not send its credentials", backends)}},
	{"sessions per user", []string{"cause session_limit"},
		[]span{run(checkSessionLimit, clients, rawClients), userlessBackend}},
	{
		"tenant keys",
		[]string{"cause bad_token", "tenant setting auth", "tenant setting api_keys", "tenant setting nats"},
		[]span{
			run(checkTenantKeys, clients, rawClients),
			run(checkBackendKeys, callers),
			skip("a row has no key, and the database decides who may insert it", of(outbox))},
	},
	{"key scopes", nil, []span{
		run(checkScopes, of(httpAPI, grpcAPI, centrifugoAPI, natsKey)),
		skip("the credential has no scopes", of(pusherAPI, tenantAppAPI, natsLogin, outbox)),
		skip("a client has grants instead of scopes", clients, rawClients)}},
	{"revoked credentials", nil, []span{run(checkRevokedSecret, clients, rawClients), run(checkRevokedKey, backends)}},
	{"another tenant's data", nil,
		[]span{run(checkIsolation, clients, rawClients), run(checkBackendIsolation, backends)}},
	{"tenant identity", []string{"tenant setting identity"}, []span{
		run(checkIdentity, of(link)),
		skip("a region has only one registration of a name", localClients, rawClients, backends)}},
	{"connection limit", []string{"cause tenant_limit", "tenant limit connections"}, []span{
		run(checkConnectionLimit, clients, rawClients),
		skip("the limit counts only clients", backends)}},
	{
		"message rate",
		[]string{"tenant limit messages_per_second"},
		[]span{
			run(checkClientRate, publishers),
			run(checkRawRate, rawClients),
			run(checkBackendRate, callers),
			run(checkOutboxRate, of(outbox)),
			readOnly,
		},
	},
	{"suspension", []string{"cause tenant_suspended", "tenant setting suspended"}, []span{
		run(checkSuspension, localClients, rawClients),
		run(checkSuspensionAtHome, of(link)),
		run(checkBackendSuspension, callers),
		run(checkOutboxSuspension, of(outbox))}},
}

// spansOf returns the spans that fill one cell. A complete matrix has exactly one.
func (g guard) spansOf(e *entrance) []span {
	return slices.DeleteFunc(slices.Clone(g.cells), func(s span) bool { return !slices.Contains(s.entrances, e) })
}

func TestMatrixIsComplete(t *testing.T) {
	var all []*entrance
	for _, r := range rounds {
		all = append(all, r.entrances...)
	}
	checks := 0
	for _, g := range guards {
		for _, e := range all {
			switch spans := g.spansOf(e); {
			case len(spans) != 1 || (spans[0].check == nil) == (spans[0].reason == ""):
				t.Errorf("guard %q on entrance %q needs exactly one check or one reason why it does not apply",
					g.name, e.name)
			case spans[0].check != nil:
				checks++
			}
		}
		for _, s := range g.cells {
			if i := slices.IndexFunc(s.entrances, func(e *entrance) bool { return !slices.Contains(all, e) }); i >= 0 {
				t.Errorf("entrance %q is in no round", s.entrances[i].name)
			}
		}
	}
	t.Logf("%d guards and %d entrances: %d cells have a check", len(guards), len(all), checks)
}

// TestMatrix runs all checks on two linked regions of one node each. To select cells, use a pattern
// such as TestMatrix/clients/./blocks/Pusher.
func TestMatrix(t *testing.T) {
	w := startWorld(t)
	for _, r := range rounds {
		t.Run(r.name, func(t *testing.T) {
			upgrades := r.entrances[0].upgraded
			canUpgrade := runtime.GOOS == "linux" && !testkit.RaceEnabled
			if upgrades && !canUpgrade {
				t.Skip("an in-place upgrade requires Linux, and has time limits that a node with the race " +
					"detector can miss")
			}
			cells := prepareCells(t, w, r.entrances)
			if upgrades {
				w.east.upgrade(t)
			}
			for _, c := range cells {
				t.Run("verify/"+c.name, func(t *testing.T) {
					c.t = t
					defer c.closeAll()
					c.verify()
				})
			}
		})
	}
}

// prepareCells runs the first half of each check.
func prepareCells(t *testing.T, w *world, entrances []*entrance) (cells []*cell) {
	for _, g := range guards {
		for _, e := range entrances {
			for _, s := range g.spansOf(e) {
				if s.check == nil {
					continue
				}
				c := w.newCell(g.name+"/"+e.name, e)
				t.Cleanup(c.closeAll)
				t.Run("prepare/"+c.name, func(t *testing.T) {
					c.t = t
					c.verify = s.check(c)
					cells = append(cells, c)
				})
			}
		}
	}
	return cells
}
