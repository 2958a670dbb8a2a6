package embedded

import (
	"cmp"
	"crypto/subtle"
	"strings"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"

	"hawser/proto/support/conditions"
	"hawser/proto/support/secret"
)

// systemUser is the only user in the NATS system account. That account is needed to remove
// servers and move replicas. The user's password is generated at each start and never
// leaves the process. The user cannot log in over the network.
const systemUser = "hawser-system"

// anonymous is the user assigned to NATS connections when no credentials are configured.
const anonymous = "anonymous"

// authentication authenticates the connections to an embedded server. It accepts the
// configured credentials and systemUser. A custom implementation is needed because
// nats-server cannot combine users with a token.
type authentication struct {
	user, password, token string
	secret                string // password of systemUser
	// trustsPipes is true if nodes identify each other by their certificates alone. The connections of
	// other nodes then need no password, just like their routes, so the password can be rotated.
	trustsPipes bool
	intake      *intake
	server      *server.Server
	log         *conditions.Log
}

var _ server.Authentication = (*authentication)(nil)

// installAuthentication adds the custom authentication to options. Before starting the
// server, the caller must set authentication.server in the returned value.
func (e *Server) installAuthentication(options *server.Options) *authentication {
	a := &authentication{user: e.cfg.User, password: e.cfg.Password, token: e.cfg.Token, secret: e.secret, intake: &e.intake}
	a.trustsPipes, a.log = e.cfg.TLS.RequireRoutes, e.log
	options.CustomClientAuthentication = a
	if a.user == "" && a.token == "" { // otherwise the server would require credentials
		options.NoAuthUser, options.Users = anonymous, []*server.User{{Username: anonymous}}
	}
	return a
}

// Check implements server.Authentication.
func (a *authentication) Check(c server.ClientAuthentication) bool {
	if !a.hasCredentials(c) {
		return false
	}
	if isBackend(c) && !a.intake.await() {
		// Client libraries stop reconnecting after an authorization error, so none must be sent.
		_ = a.server.DisconnectClientByID(c.GetID()) // fails only if the connection is already closed
		return false
	}
	return true
}

func (a *authentication) hasCredentials(c server.ClientAuthentication) bool {
	asked := c.GetOpts()
	switch {
	case asked.Username == systemUser:
		if c.RemoteAddress().Network() != "pipe" || !secretsEqual(asked.Password, a.secret) {
			return false
		}
		c.RegisterUser(&server.User{Username: systemUser, Account: a.server.SystemAccount()})
		return true
	case a.trustsPipes && c.RemoteAddress().Network() == "pipe":
		return true
	case a.isKey(cmp.Or(asked.Password, asked.Token)):
		a.log.Warn("rejected a NATS login with an API key, because keys require nats.tls to be accept or required")
		return false
	case a.token != "":
		return secretsEqual(asked.Token, a.token)
	case a.user != "":
		return asked.Username == a.user && secretsEqual(asked.Password, a.password)
	}
	return true
}

// isKey reports whether a secret is an API key, which only the gate can check. A server without credentials
// would otherwise accept the key, and give it access to everything.
func (a *authentication) isKey(given string) bool {
	return strings.HasPrefix(given, secret.APIKeyPrefix) && !secretsEqual(given, cmp.Or(a.token, a.password))
}

func secretsEqual(a, b string) bool { return subtle.ConstantTimeCompare([]byte(a), []byte(b)) == 1 }

// connectSystem connects as systemUser. The caller must close the connection.
func (e *Server) connectSystem() (*nats.Conn, error) {
	return nats.Connect("", nats.Name("hawser "+e.cfg.NodeID+" system"), nats.InProcessServer(e),
		nats.UserInfo(systemUser, e.secret), nats.CustomInboxPrefix("_INBOX."+e.cfg.NodeID), nats.NoReconnect())
}
