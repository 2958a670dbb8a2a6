package actors

import (
	"maps"
	"strings"

	"hawser/actors/ports"
	"hawser/actors/session"
	"hawser/proto/support/status"
)

var errOtherUser = status.Permanent(status.Forbidden, "the credential belongs to a different user")

// credentialHeader returns the header in which the connect hook receives e's token, or "" if the
// node must verify the token.
func (c *Conn) credentialHeader(e session.Authenticate) string {
	headers, ok := c.system.tenants.(ports.CredentialHeaders)
	isSignIn := e.Refresh && c.system.dialects.listsUsers(c.wire.Protocol)
	isOpaque := e.Token != "" && !ports.IsJWT(e.Token)
	if !ok || !isOpaque || isSignIn {
		return ""
	}
	if c.system.connectHookOf(c.tenant, c.rawPath()) != ports.ConnectHookIdentifies {
		return ""
	}
	return headers.CredentialHeader(c.tenant, c.rawPath())
}

// authenticateByCredential lets the connect hook identify a client by an opaque token. A refresh
// also goes to the connect hook, because the refresh hook expects a verified user.
func (c *Conn) authenticateByCredential(
	e session.Authenticate,
	changes uint64,
	login ports.LoginRequest,
	header string,
) {
	s, user := c.system, c.user
	if l := s.logins.find(c); l != nil && !l.request.ByProxy {
		login = l.request
	}
	login.Refresh = false
	if e.Token != login.Token || login.Header[header] == "" {
		headers := make(map[string]string, len(login.Header)+1)
		maps.Copy(headers, login.Header)
		headers[header] = "Bearer " + strings.ToValidUTF8(e.Token, "\uFFFD")
		login.Header, login.Token = headers, ""
	}
	s.requestApproval(login, c.sessionID, func(id ports.Identity, epoch uint64, err error) {
		if err == nil && e.Refresh && id.User != user {
			err = errOtherUser
		}
		c.finishLogin(e, changes, session.Verified{Identity: id, Epoch: epoch, Err: err}, &login)
	})
}
