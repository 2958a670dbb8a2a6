package actors

import (
	"cmp"
	"strconv"

	"hawser/actors/ports"
	"hawser/actors/session"
	"hawser/proto/cause"
	clientv1 "hawser/proto/client/v1"
	"hawser/proto/support/refusals"
	"hawser/proto/support/status"
)

// refusalReasons names the error codes that mean a mistake of the client or of the configuration.
// Other codes report conflicts between clients, or faults that are logged where they occur.
var refusalReasons = map[uint32]string{
	status.BadRequest:      "bad_request",
	status.Unauthorized:    "unauthorized",
	status.Forbidden:       "forbidden",
	status.NotFound:        "not_found",
	status.TooLarge:        "too_big",
	status.TooManyRequests: "limit",
}

// logFailure logs the login, decision or RPC that e reports as denied. It must run before the session
// handles e. It returns true if the error replies that result from e must not be logged, because they
// can contain the application's own message, which may repeat the client's credentials.
func (c *Conn) logFailure(e session.Event) (hidesReplies bool) {
	switch e := e.(type) {
	case session.Verified:
		if e.Err != nil && e.Refresh {
			c.logError("refresh", "", e.Err)
			return true
		}
		if e.Err != nil {
			c.logError("connect", "", e.Err)
			return true
		}
	case session.Decided:
		if e.Err != nil {
			command, channel := c.session.DescribeDecision(e.Ticket)
			c.logError(command, channel, e.Err)
			return true
		}
	case session.GroundsVerified:
		if e.Err != nil && !e.Request.IsSilent {
			c.logError("refresh", e.Request.Channel, e.Err)
			return true
		}
	case session.HookAnswered:
		if e.Err != nil {
			c.logError("subscribe", e.Request.Channel, e.Err)
		}
	case session.Responded:
		if e.Err != nil {
			c.logDeniedRPC(session.ErrorMessageFor(0, e.Err).GetError())
			return true
		}
	}
	return c.session.HasDenial() // any event can release a denial that waits for an earlier decision
}

// logDeniedRPC logs an RPC that was not permitted. Other errors are ordinary results of a service.
func (c *Conn) logDeniedRPC(failed *clientv1.Error) {
	if !failed.Temporary && (failed.Code == status.Unauthorized || failed.Code == status.Forbidden) {
		c.logCommand("rpc", "", failed.Code, status.Denied)
	}
}

func (c *Conn) logError(command, channel string, err error) {
	failed := session.ErrorMessageFor(0, err).GetError()
	c.logCommand(command, channel, failed.Code, status.LogText(err, failed.Message))
}

// logReply logs an error reply whose message the node has written.
func (c *Conn) logReply(command, channel string, failed *clientv1.Error) {
	isRepeatedUnsubscribe := command == "unsubscribe" && failed.Code == status.NotFound
	if refusalReasons[failed.Code] != "" && !isRepeatedUnsubscribe {
		c.logCommand(command, channel, failed.Code, failed.Message)
	}
}

// logCommand logs a refused command. Only the connection's actor calls it.
func (c *Conn) logCommand(command, channel string, code uint32, problem string) {
	r := refusals.Refusal{
		Reason:  cmp.Or(refusalReasons[code], "denied"),
		Problem: problem,
		Advice:  adviceFor(command, channel, code, problem),
	}
	if code/100 == 5 {
		r.Reason = "unavailable"
	}
	c.logRefusal(r, command, func() []string {
		return []string{"code", strconv.Itoa(int(code)), "channel", channel, "user", c.user, "remote", c.session.Handshake().Remote}
	})
}

// adviceFor returns where the operator can correct a refused command. It returns "" if the error's own
// message is sufficient.
func adviceFor(command, channel string, code uint32, problem string) string {
	switch {
	case problem == status.Denied:
		return "if the client should be allowed, check the backend's handler and the credentials that it receives"
	case code/100 == 5:
		return `check the settings of hooks and keys; "hawser doctor" names a backend that fails`
	case code == status.Unauthorized && command == "connect":
		return `compare the issuer's key and claims with the node's or the tenant's settings; "hawser token check" explains a token, ` +
			"and a client without one needs auth.allow_anonymous or a connect hook"
	case code == status.Forbidden && channel != "":
		return `if the client should be allowed, grant the permission; "hawser explain channel TENANT CHANNEL" shows the channel's rule`
	case code == status.TooManyRequests:
		return "slow the client down, or raise the limit in the edge settings or for the tenant"
	}
	return ""
}

// logClose logs a connection that the node closes because of the client's behavior, user or tenant.
// Only the connection's actor calls it.
func (c *Conn) logClose(code cause.Code) {
	switch code {
	case cause.ProtocolError, cause.WrongDataType, cause.BadUTF8, cause.TooBig, cause.BadRequest, cause.ConnectTimeout,
		cause.RateLimited, cause.SessionLimit, cause.Forbidden, cause.TenantRemoved, cause.TenantSuspended:
		row := cause.Of(code)
		c.logRefusal(refusals.Refusal{Reason: row.Name, Problem: row.Sentence}, "", func() []string {
			return []string{"user", c.user, "remote", c.session.Handshake().Remote}
		})
	}
}

// logTranslated logs the commands that a translator has refused. It may be called from any goroutine.
func (c *Conn) logTranslated(all []ports.Refusal) {
	for _, r := range all {
		c.logRefusal(refusals.Refusal{Reason: "dialect", Problem: r.Message}, r.Command, func() []string {
			return []string{"channel", r.Channel}
		})
	}
}

func (c *Conn) logRefusal(r refusals.Refusal, command string, details func() []string) {
	protocol := cmp.Or(c.dialectName(), "hawser")
	r.Scope = protocol + " " + command
	c.system.refusalLog.Record(c.system.clock.Now(), r, func() []string {
		return append([]string{"protocol", protocol, "command", command, "tenant", c.tenant}, details()...)
	})
}
