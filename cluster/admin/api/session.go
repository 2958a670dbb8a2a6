package api

import "time"

// Session describes a connected session.
type Session struct {
	// Tenant and Session identify the session.
	Tenant  string `json:"tenant"`
	Session string `json:"session"`
	// User is the session's user ID. It is absent for an anonymous session.
	User string `json:"user,omitempty"`
	// Node is the node that the session is connected to.
	Node string `json:"node"`
	// Generation is the number of connections that the session has used so far.
	Generation uint64 `json:"generation"`
	// Opened is when the current connection was opened.
	Opened time.Time `json:"opened"`
	// Protocol is the client's wire protocol: "json", "proto", "typed", "pusher",
	// "centrifugo-json", "centrifugo-proto", "raw-text" or "raw-binary".
	Protocol string `json:"protocol"`
	// Moving is true if the client has been asked to move to another node.
	Moving bool `json:"moving"`
	// State describes the current connection. It is present only when a single session is
	// requested. Older nodes do not report this field.
	State *SessionState `json:"state,omitempty"`
}

// SessionState describes the current state of a session's connection.
type SessionState struct {
	// Channels lists the subscribed channels.
	Channels []string `json:"channels"`
	// CatchingUp lists the channels where the client is still recovering missed
	// publications.
	CatchingUp []string `json:"catching_up,omitempty"`
	// OutboxBytes is the number of bytes queued for the client.
	OutboxBytes uint64 `json:"outbox_bytes"`
	// Dropped is the number of publications that were dropped because the client read too
	// slowly.
	Dropped uint64 `json:"dropped"`
	// Refusals lists the last 8 different errors that the session's commands have received on its
	// current node, newest first.
	Refusals []RefusedCommand `json:"refusals,omitempty"`
}

// RefusedCommand describes one or more equal commands that failed with the same error.
type RefusedCommand struct {
	// Time is when the command was last refused.
	Time time.Time `json:"time"`
	// Command is the name of the command, such as "subscribe".
	Command string `json:"command"`
	// Channel is the channel of the command, if it has one.
	Channel string `json:"channel,omitempty"`
	// Code and Message are the error that the client received.
	Code    int    `json:"code"`
	Message string `json:"message"`
	// Count is the number of times that the command was refused.
	Count uint64 `json:"count"`
}

// SessionQuery selects sessions. An empty field matches all sessions.
type SessionQuery struct {
	// Tenant, User and Node restrict the result to the given tenant, user and node.
	Tenant, User, Node string
	// After is the pagination cursor. Use the Next value of the previous page.
	After string
	// Limit is the page size. The default is 100 and the maximum is 1000.
	Limit int
}

// Sessions is one page of sessions, ordered by tenant and session ID.
type Sessions struct {
	// Sessions lists the sessions on the nodes that responded.
	Sessions []Session `json:"sessions"`
	// Next is the cursor for the next page. Pass it in the "after" parameter. It is absent
	// on the last page.
	Next string `json:"next,omitempty"`
	// Unanswered lists the nodes that did not respond in time. Their sessions are not
	// included.
	Unanswered []string `json:"unanswered,omitempty"`
}

// Kicked is the response to a request to end a client's session.
type Kicked struct {
	// Node is the node that the session was connected to. It is absent if the session was
	// not connected.
	Node string `json:"node,omitempty"`
	// Refusing lists the nodes that will reject attempts to resume the session for as long
	// as it would otherwise be resumable.
	Refusing []string `json:"refusing"`
	// Unanswered lists the nodes that did not respond in time. These nodes may still allow
	// the session to resume, so repeat the request if the list is not empty.
	Unanswered []string `json:"unanswered,omitempty"`
}

// Autopsy is the connection history of a session, taken from the session journal.
type Autopsy struct {
	// Tenant and Session identify the session.
	Tenant  string `json:"tenant"`
	Session string `json:"session"`
	// Verdict is a one-sentence summary.
	Verdict string `json:"verdict"`
	// Entries lists the open and close events of the session's connections in chronological
	// order.
	Entries []AutopsyEntry `json:"entries"`
	// More is true if older entries were omitted.
	More bool `json:"more"`
}

// AutopsyEntry records the opening or closing of one of a session's connections.
type AutopsyEntry struct {
	// Time is the time of the event, according to the node that recorded it.
	Time time.Time `json:"time"`
	// Event is "opened", "resumed", "moved" (resumed on another node), "signed_in" (an
	// anonymous client identified its user) or "closed".
	Event string `json:"event"`
	// Node and Incarnation identify the process that held the connection. Conn is the
	// connection's number within that process.
	Node        string `json:"node"`
	Incarnation uint64 `json:"incarnation"`
	Conn        uint64 `json:"conn"`
	// Generation is the connection's position in the sequence of connections that the
	// session has used.
	Generation uint64 `json:"generation"`
	// Cause and Code are the close cause and the close code, as defined in package cause.
	Cause string `json:"cause,omitempty"`
	Code  uint32 `json:"code,omitempty"`
	// EndedBy states which side ended the connection and how. Older nodes do not report it.
	EndedBy string `json:"ended_by,omitempty"`
	// TCP is the reason for a TCP-level failure. It is absent if there was no such failure
	// or the node cannot use eBPF.
	TCP string `json:"tcp,omitempty"`
	// From is the node that held the session's previous connection, if known.
	From string `json:"from,omitempty"`
	// Remote is the client's address. Client is the name and version that the client
	// reported.
	Remote string `json:"remote,omitempty"`
	Client string `json:"client,omitempty"`
	// Protocol is the client's protocol. It is absent for hawser's own protocols. See
	// Session.Protocol.
	Protocol string `json:"protocol,omitempty"`
	// By is the node that recorded the end of the connection. It is set only if the node
	// that held the connection had failed.
	By string `json:"by,omitempty"`
	// Text is a human-readable description of the entry.
	Text string `json:"text"`
}

// Audit is the result of checking that the session journal accounts for every connection.
type Audit struct {
	// Exact is true if the session journal is consistent. A consistent journal has exactly
	// one opening record for every connection. It also has exactly one closing record, with
	// one cause, for every connection that has ended. It does not show any open connections
	// on a failed node.
	Exact bool `json:"exact"`
	// Opened is the number of connections that were opened. It equals the sum of the
	// "closed", "open" and "forgotten" fields.
	Opened uint64 `json:"opened"`
	// Closed is the number of connections that have ended, each with one cause.
	Closed uint64 `json:"closed"`
	// Open is the number of connections that are currently open.
	Open uint64 `json:"open"`
	// Forgotten is the number of connections whose end could not be recorded. These
	// connections were open when their node failed, but their opening records had already
	// expired from the session journal.
	Forgotten uint64 `json:"forgotten"`
	// Causes counts the closed connections by cause, within the journal's retention period.
	Causes map[string]uint64 `json:"causes"`
	// Problems lists the inconsistencies that were found.
	Problems []string `json:"problems,omitempty"`
	// Accounts contains the connection totals for each incarnation of each node.
	Accounts []Account `json:"accounts"`
}

// Account holds the session journal's connection totals for one run (incarnation) of a
// node.
type Account struct {
	// Node and Incarnation identify the run of the node that these totals cover.
	Node        string `json:"node"`
	Incarnation uint64 `json:"incarnation"`
	// State is "open" while the node is still recording its own connections. It is "fenced"
	// while other nodes are recording the end of those connections, and "sealed" once all
	// records have been written.
	State string `json:"state"`
	// Alive is true if this run of the node is still in the ring.
	Alive bool `json:"alive"`
	// Opened, Closed, Open and Forgotten have the same meaning as in Audit.
	Opened    uint64 `json:"opened"`
	Closed    uint64 `json:"closed"`
	Open      uint64 `json:"open"`
	Forgotten uint64 `json:"forgotten"`
	// Causes counts the closed connections by cause.
	Causes map[string]uint64 `json:"causes"`
	// First and Last are the times of the oldest and newest journal records for this run of
	// the node.
	First time.Time `json:"first"`
	Last  time.Time `json:"last"`
	// Trimmed is true if the earliest records for this run of the node have expired from
	// the session journal.
	Trimmed bool `json:"trimmed"`
	// Faults lists the journal records that are inconsistent.
	Faults []string `json:"faults,omitempty"`
}

// LiftTokenDemand is a request to accept the tokens of a user again that the backend has revoked.
type LiftTokenDemand struct {
	// Tenant and User identify the user.
	Tenant string `json:"tenant"`
	User   string `json:"user"`
	// Reason is recorded in the audit log.
	Reason string `json:"reason,omitempty"`
}

// LiftedTokenDemand is the result of lifting a token demand.
type LiftedTokenDemand struct {
	// Lifted is false if the user's tokens were not revoked.
	Lifted bool `json:"lifted"`
}
