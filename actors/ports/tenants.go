package ports

import "hawser/proto/cause"

// Tenants supplies the settings that can differ between tenants. Its methods are safe for
// concurrent use and do not block.
type Tenants interface {
	// Refusal returns the cause with which the tenant's connections must be closed, or 0 if the
	// tenant may connect.
	Refusal(tenant string) cause.Code
	// ConnectHook reports how the Decider takes part in the logins of the tenant's clients.
	// See Handshake.RawPath for the second argument.
	ConnectHook(tenant, rawPath string) ConnectHook
}

// ConnectHook specifies how the connect hook takes part in a login.
type ConnectHook uint8

// The values of ConnectHook.
const (
	// ConnectHookOff leaves the login to the Authenticator.
	ConnectHookOff ConnectHook = iota
	// ConnectHookIdentifies makes the hook approve each login. The hook may also accept a
	// client that has no token.
	ConnectHookIdentifies
	// ConnectHookApproves makes the hook approve each login. A client that has no token must
	// first be accepted by the Authenticator.
	ConnectHookApproves
)
