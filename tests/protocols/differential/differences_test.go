//go:build slow

package differential

import (
	"regexp"
	"slices"
	"strings"
	"sync"
)

// An accepted difference is a row of the manual's list.
type accepted struct {
	behavior, reason string
	// matches is nil if the scripts avoid the behavior or the comparison allows for it.
	matches func(difference) bool
	// diverges is true if the connection is in a different state afterwards, so the script must close it.
	diverges bool
	// isForAPIKey lets the entry match a call that only Centrifugo refuses. It never applies to clients.
	isForAPIKey bool
}

var differences = []accepted{
	{
		behavior: "Offsets increase but are not consecutive, and an empty channel can have an offset above 0. " +
			"IDs, epochs and the server's version have other formats.",
		reason: "The channels of a rule share one stream.",
		matches: func(d difference) bool {
			isPublication := d.at(`(pub|publications\.\d+)\.offset$`)
			isInBoth := d.want != "" && d.got != ""
			mayDiffer := !isPublication || isInBoth
			isPosition := d.at(`\.(offset|epoch)$`) && mayDiffer
			isClientID := d.at(`^proxy.*body\.client$`) && d.is("connect") && d.got != ""
			return isPosition || d.at(`connect\.version$`) || isClientID
		},
	},
	{
		behavior: "The text of hawser's own errors and close reasons differs.",
		reason:   "The text names the cause. Client libraries act only on the code.",
		matches: func(d difference) bool {
			code := d.sibling("code")
			isOwn := len(code) == 3 || strings.HasPrefix(code, "2") || strings.HasPrefix(code, "3")
			return d.at(`(error\.message|(close|unsubscribe)\.reason)$`) && isOwn
		},
	},
	{
		behavior: "`ping` and `ttl` have other values.",
		reason:   "They follow `edge.ping_interval` and `auth.leeway`.",
		matches:  func(d difference) bool { return d.at(`\.(ping|ttl)$`) && d.want != "" && d.got != "" },
	},
	{
		behavior: "A command with an empty channel or a rejected token has no effect and leaves the connection open. " +
			"Centrifugo closes the connection.",
		reason: "The client's other subscriptions continue.",
		matches: func(d difference) bool {
			isRefusal := strings.HasPrefix(d.got, "error") || d.is("unsubscribe")
			return d.isOutcome() && isRefusal &&
				slices.Contains([]string{"close 3005", "close 3500", "close 3501"}, d.want) && !d.is("connect")
		},
	},
	{
		behavior: "A client without credentials is closed with 3500 instead of 3501.",
		reason:   "The close reason explains how to log in. Neither code causes a reconnect.",
		matches:  func(d difference) bool { return d.is("connect") && d.want == "close 3501" && d.got == "close 3500" },
	},
	{
		behavior: "A refreshed token causes a reconnect with 3010 if it lists other channels than the login, " +
			"or if a login without a token had server-side subscriptions.",
		reason: "A subscription must not outlast the login that has granted it.",
		matches: func(d difference) bool {
			return d.is("refresh") && d.got == "close 3010" && d.step.client.hasListedChannels
		},
	},
	{
		behavior: "A client that has logged in without a token is not asked for one. " +
			"It reconnects when its login expires.",
		reason: "Such a client usually has no `getToken` function.",
		matches: func(d difference) bool {
			return d.at(`connect\.(expires|ttl)$`) && d.got == "" && d.observations["proxy.0.line"] != ""
		},
	},
	{
		behavior: "`disallow_anonymous_connection_tokens` also applies to a refreshed token.",
		reason:   "All connection tokens pass the same checks.",
		matches: func(d difference) bool {
			return d.is("refresh") && d.got == "error 103" && d.step.client.user == ""
		},
	},
	{
		behavior: "A refreshed token always replaces the connection's `info`.",
		reason:   "Other clients see only what the current token states.",
		matches:  func(d difference) bool { return d.at(`\.conn_info$`) && d.refreshed[d.sibling("client")] },
	},
	{
		behavior: "The API's `subscribe` and `unsubscribe` cause no push and no join if the client's subscriptions " +
			"do not change.",
		reason: "A backend can repeat these calls safely.",
		matches: func(d difference) bool {
			c := d.observer()
			return d.is("api.subscribe", "api.unsubscribe") && d.at(`\.push\.0\.`) && d.got == "" &&
				c.channels[d.step.channel] == d.is("api.subscribe")
		},
	},
	{
		behavior: "After the API's `unsubscribe`, a subscription token for that channel fails with 109, unless its " +
			"`iat` or `exp` shows that it is [newer than the call](../../reference/tokens.md#withdrawing-a-channel).",
		reason: "A client that has been removed must not return with a token that it has kept.",
		matches: func(d difference) bool {
			return d.is("subscribe") && d.got == "error 109" && d.step.client.withdrawn[d.step.channel] &&
				d.step.params(d.ours)[0]["token"] != nil
		},
		diverges: true,
	},
	{
		behavior: "A client that subscribes to a channel to which the API has subscribed it takes over that " +
			"subscription, instead of getting error 105.",
		reason: "The client's subscription must work even if the backend was faster.",
	},
	{
		behavior: "A command that is refused for several reasons can get the code of another reason. " +
			"For example, reading a history that does not exist can fail with 103 instead of 108.",
		reason: "The checks run in a different order.",
		matches: func(d difference) bool {
			refusals := []string{"error 103", "error 105", "error 107", "error 108", "error 109"}
			if d.is("connect") {
				refusals = []string{"error 102", "error 109", "close 3500", "close 3507"}
			}
			return d.isOutcome() && slices.Contains(refusals, d.want) && slices.Contains(refusals, d.got)
		},
	},
	{
		behavior: "An RPC that no proxy serves goes to [hawser's own services](#rpc), and so does `send`. " +
			"Without such a service, the RPC fails with 107 or 108 instead of 104.",
		reason: "A backend can move from proxies to services one method at a time.",
		matches: func(d difference) bool {
			if d.want == "error 104" && d.got == "error 108" {
				return d.is("rpc")
			}
			return d.is("rpc") && d.at(`temporary$`) && d.sibling("code") == "108"
		},
	},
	{
		behavior: "A channel that has [its own rule](#namespaces) is known, even if its namespace is not listed.",
		reason:   "hawser's own channels can exist beside the namespaces.",
	},
	{
		behavior: "A client must subscribe before it reads history or presence, " +
			"even with `allow_history_for_client` or `allow_presence_for_client`.",
		reason: "A subscription is what grants access to a channel.",
		matches: func(d difference) bool {
			return d.is("history", "presence", "presence_stats") && d.got == "error 103" &&
				!d.step.client.channels[d.step.channel]
		},
	},
	{
		behavior: "A subscription with history is always positioned. " +
			"It is recoverable whenever its namespace permits recovery, even if the client has not asked for it.",
		reason: "hawser tracks the position of every such subscription.",
		matches: func(d difference) bool {
			if d.at(`\.positioned$`) && d.got == "true" {
				return true
			}
			return d.at(`\.(recoverable|was_recovering)$`) && d.got == "true" && d.mayRecover()
		},
	},
	{
		behavior: "A subscription that a proxy or the server has made recovers without `force_recovery`, " +
			"if its namespace permits recovery.",
		reason:   "The namespace already lets the client read these publications.",
		diverges: true,
		matches: func(d difference) bool {
			return d.at(`\.recovered$`) && d.got == "true" && d.mayRecover() && d.sibling("recoverable") == ""
		},
	},
	{
		behavior: "A client that has missed more than `history_size` publications can still recover all of them.",
		reason:   "The node has the latest publications of its active channels in memory.",
		diverges: true,
		// See checkRecovery.
		matches: func(d difference) bool { return d.at(`\.recovered$`) && d.got == "true" && d.mayRecover() },
	},
	{
		behavior: "A subscription without history is never positioned or recoverable.",
		reason:   "It has nothing to recover from.",
		matches: func(d difference) bool {
			return d.at(`\.(positioned|recoverable|was_recovering|recovered)$`) && d.got == "" &&
				historySize(d.namespace()) == 0
		},
	},
	{
		behavior: "A new subscriber can receive a publication without history that was confirmed a moment earlier.",
		reason:   "A node confirms such a publication before it has delivered it.",
		matches: func(d difference) bool {
			isSurplus := d.at(`\.push\.\d+\.(pub\.|channel$)`) && d.want == ""
			return isSurplus && d.hasJustPublished && d.is("connect", "subscribe", "api.subscribe") &&
				historySize(d.namespace()) == 0
		},
	},
	{
		behavior: "After `history_remove`, no earlier position recovers, " +
			"and offset 0 recovers while the channel is empty.",
		reason: "The call is a [purge](../../apps/history.md#delete-a-channels-history), which ends the channel's " +
			"history. It requires a history rule, so use hawser's own `purge` after you have removed the rule.",
		diverges: true,
		matches:  func(d difference) bool { return d.at(`\.recovered$`) && d.purged[d.channel()] },
	},
	{
		behavior: "`history` fails with 112 if publications after `since` have been removed.",
		reason:   "The offsets do not reveal the gap.",
		matches: func(d difference) bool {
			return d.is("history", "api.history") && d.want == "success" && d.got == "error 112"
		},
	},
	{
		behavior: "A client that may read a channel's presence and asks for joins and leaves receives them, " +
			"even without `join_leave`. A client can miss its own join or receive that of a member who has just " +
			"subscribed, and [short visits and lost connections](#presence) are reported later or not at all.",
		reason: "The events are derived from the list of members.",
		matches: func(d difference) bool {
			n := d.namespace()
			isForced := n.has("join_leave") && n.has("force_push_join_leave")
			switch {
			case !d.is("event"):
				return false
			case isForced:
				return true
			}
			return n.has("presence") && letsSubscriberRead(n, "presence", d.step.client.user)
		},
	},
	{
		behavior: "In a namespace without `presence`, clients receive joins and leaves only with " +
			"`force_push_join_leave`.",
		reason: "The permission to ask for these events would also reveal the list of members.",
	},
	{
		behavior: "A subscription that the API has made receives no joins and leaves.",
		reason:   "The API's subscriptions are the same in every protocol, and have no such option.",
	},
	{
		behavior:    "The API can read the presence of a namespace that has only `join_leave`.",
		reason:      "The events are derived from the list of members.",
		isForAPIKey: true,
		matches: func(d difference) bool {
			return d.is("api.presence", "api.presence_stats") && d.want == "error 108" && d.got == "success" &&
				d.namespace().has("join_leave")
		},
	},
	{
		behavior: "`presence_stats` counts each anonymous client as one user.",
		reason:   "Guests are not the same person.",
		matches: func(d difference) bool {
			return d.at(`\.num_users$`) &&
				slices.ContainsFunc(d.clients, func(c *client) bool {
					return c.user == "" && c.channels[d.step.channel]
				})
		},
	},
	{
		behavior: "A proxy request has `User-Agent: hawser`, and its other transport headers can differ.",
		reason:   "The backend's log shows which server has called.",
		matches:  func(d difference) bool { return d.at(`header\.(User-Agent|Accept-Encoding|Connection)$`) },
	},
	{
		behavior: "After a redirect to another host, a proxy request has no forwarded or static headers. " +
			"A redirect from HTTPS to HTTP fails.",
		reason: "Any of these headers can be a credential.",
		matches: func(d difference) bool {
			return d.at(`^proxy\.\d*[13579]\.header\.`) && d.step.response.ToOtherHost && d.got == ""
		},
	},
	{
		behavior: "After a redirect with 301, 302 or 303, a proxy cannot approve a subscription, a publication or a " +
			"login without a `user`. A redirect whose status is listed in `statuses` is not followed.",
		reason: "Such a redirect drops the request's body, and often leads to a login page, whose response must not " +
			"grant access.",
	},
	{
		behavior: "A `history_ttl` below 2 minutes becomes 2 minutes.",
		reason:   "A publication must not expire between two checks of an idle channel.",
	},
	{
		behavior: "A token stays valid for `auth.leeway` after it has expired.",
		reason:   "The clocks of your servers can differ.",
	},
	{
		behavior: "A time in milliseconds, microseconds or nanoseconds is read in that unit, in tokens and in the " +
			"`expire_at` of proxies and the API. Centrifugo reads it as seconds, so the login never expires.",
		reason: "An expired login must be refused, however its time is written.",
	},
	{
		behavior: "A client that exceeds `edge.rate_messages` or `edge.rate_bytes` gets error 111, " +
			"and is closed if it continues.",
		reason: "One client must not overload a node.",
	},
	{
		behavior: "A command fails with error 111 if too many commands are [waiting](#rpc) on its connection or its " +
			"node.",
		reason: "A slow backend must not exhaust a node's memory.",
	},
	{
		behavior: "By default, a node accepts 100,000 connections (`edge.max_connections`) " +
			"and 24 KiB of request headers " +
			"(`edge.max_header_bytes`). Its send queues share a part of its memory (`edge.outbox_total_bytes`).",
		reason: "A node must not run out of memory. You can raise these limits.",
	},
	{
		behavior: "A token is rejected if it exceeds `auth.max_token_bytes` (16 KiB by default), " +
			"or if `sub` exceeds 255 bytes.",
		reason: "Tokens and user IDs have the same limits in every protocol.",
	},
	{
		behavior: "A correctly signed token can have a number as its `sub` or `jti`, " +
			"and an empty list as its `subs`. Centrifugo rejects such a token.",
		reason: "The meaning of these values is unambiguous.",
	},
	{
		behavior: "A proxy response fails with error 100 if it is `null`, or if it has only unknown fields, " +
			"as in `{\"status\":\"ok\"}`. To approve a subscription, respond with `{\"result\":{}}`.",
		reason: "A framework's error, such as `{\"detail\":\"forbidden\"}`, must not grant access.",
	},
}

// findAccepted returns the entry that explains a difference, or nil.
func findAccepted(d difference) *accepted {
	// Unsubscribing from the empty channel is the only command that succeeds without granting anything.
	isLenient := d.isOutcome() && d.got == "success" && !d.is("unsubscribe")
	for i, a := range differences {
		coversAPICall := a.isForAPIKey && d.step.client == nil
		mayApply := !isLenient || coversAPICall
		if mayApply && a.matches != nil && a.matches(d) {
			return &differences[i]
		}
	}
	return nil
}

var patterns sync.Map // from text to *regexp.Regexp

// at reports whether the path matches a regular expression.
func (d difference) at(pattern string) bool {
	compiled, ok := patterns.Load(pattern)
	if !ok {
		compiled, _ = patterns.LoadOrStore(pattern, regexp.MustCompile(pattern))
	}
	return compiled.(*regexp.Regexp).MatchString(d.path)
}

func (d difference) is(kinds ...string) bool { return slices.Contains(kinds, d.step.kind()) }

func (d difference) isOutcome() bool { return strings.HasSuffix(d.path, ".outcome") }

// sibling returns Centrifugo's value for another field of the same object.
func (d difference) sibling(key string) string {
	return d.observations[d.path[:strings.LastIndexByte(d.path, '.')+1]+key]
}

// channel returns the channel that the difference concerns.
func (d difference) channel() string {
	if _, rest, found := strings.Cut(d.path, ".connect.subs."); found {
		return rest[:max(strings.LastIndexByte(rest, '.'), 0)]
	}
	return d.step.channel
}

func (d difference) namespace() object { return d.config.namespaceOf(d.channel()) }

// observer returns the client that has observed the difference, or nil for the API's caller.
func (d difference) observer() *client {
	for _, c := range d.clients {
		if strings.HasPrefix(d.path, c.name+".") {
			return c
		}
	}
	return d.step.client
}

// mayRecover reports whether the namespace permits recovery to the observer.
func (d difference) mayRecover() bool {
	c, n := d.observer(), d.namespace()
	if n.has("force_recovery") || n.has("allow_recovery") {
		return true
	}
	return c != nil && letsSubscriberRead(n, "history", c.user)
}
