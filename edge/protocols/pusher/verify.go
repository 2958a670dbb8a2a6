package pusher

import (
	"strings"

	"hawser/actors/ports"
	"hawser/actors/session"
	"hawser/proto/support/status"
)

// newToken combines a signature and the data that it covers into the token of a command. The
// token is never empty, so the session always has it verified.
func newToken(auth, data string) string {
	if strings.Contains(auth, "\n") {
		auth = "" // the signature is invalid, and must not be able to supply other data
	}
	return auth + "\n" + data
}

var (
	errNoApp       = status.Permanent(status.Forbidden, "the app no longer exists")
	errNoSignature = status.Permanent(status.Unauthorized, `invalid signature: "auth" must have the form KEY:SIGNATURE, with the key of this connection's app`)
	errNoMember    = status.Permanent(status.Unauthorized, `a presence channel requires "channel_data" unless the client is signed in`)
	errAmbiguous   = status.Permanent(status.BadRequest, `"channel_data" must be a JSON object, and the channel name must not contain ":{"`)
)

// Verify implements ports.Dialect. Every client connects anonymously. A refresh command is a
// sign-in.
func (d *Dialect) Verify(c ports.Credential, done func(ports.Identity, error)) {
	done(d.identify(c))
}

func (d *Dialect) identify(c ports.Credential) (id ports.Identity, err error) {
	app := d.apps.ByTenant(c.Tenant)
	if app == nil {
		return id, errNoApp
	}
	if c.Session == "" {
		return id, nil
	}
	auth, data, _ := strings.Cut(c.Token, "\n")
	if err := checkSignature(app, auth, SocketID(c.Session)+"::user::"+data, "SOCKET_ID::user::USER_DATA"); err != nil {
		return id, err
	}
	user, err := decodeMember(data, "id")
	if err != nil {
		return id, status.Permanent(status.BadRequest, `invalid "user_data": `+err.Error())
	}
	return ports.Identity{User: user.ID, SignIn: true}, nil
}

// VerifySubscription implements ports.Dialect. Every permit allows publishing, because the
// translator applies the app's current settings to each client event. A client cannot subscribe
// without a signature, so the subscribe hook would never run if a signature replaced it.
func (d *Dialect) VerifySubscription(c ports.Credential, done func(session.Permit, ports.Identity, error)) {
	p, err := d.permit(c)
	p.NeedsHook = true
	done(p, ports.Identity{}, err)
}

func (d *Dialect) permit(c ports.Credential) (session.Permit, error) {
	app := d.apps.ByTenant(c.Tenant)
	if app == nil {
		return session.Permit{}, errNoApp
	}
	auth, data, _ := strings.Cut(c.Token, "\n")
	// The signed text does not mark the end of the channel name, so a signature could otherwise
	// be valid for two channels.
	if strings.Contains(c.Channel, ":{") || data != "" && data[0] != '{' {
		return session.Permit{}, errAmbiguous
	}
	signed, form := SocketID(c.Session)+":"+c.Channel, "SOCKET_ID:CHANNEL"
	if data != "" {
		signed, form = signed+":"+data, form+":CHANNEL_DATA"
	}
	switch err := checkSignature(app, auth, signed, form); {
	case err != nil:
		return session.Permit{}, err
	case KindOf(c.Channel) != Presence:
		return session.Permit{Publish: true}, nil
	case data == "" && c.User == "":
		return session.Permit{}, errNoMember
	case data == "":
		return session.Permit{Publish: true}, nil // the session appears as its own user
	}
	m, err := decodeMember(data, "user_id")
	if err != nil {
		return session.Permit{}, status.Permanent(status.BadRequest, `invalid "channel_data": `+err.Error())
	}
	return session.Permit{User: m.ID, Data: m.Info, Publish: true}, nil
}

// checkSignature verifies the "auth" member of an event. The form argument describes the signed
// text for the error message.
func checkSignature(app *App, auth, signed, form string) error {
	signature, ok := strings.CutPrefix(auth, app.Key+":")
	switch {
	case !ok:
		return errNoSignature
	case !app.Verify([]byte(signed), signature):
		return status.Permanent(status.Unauthorized, "invalid signature: must be the HMAC-SHA256 of "+form+"; check that the backend uses the app's secret")
	}
	return nil
}
