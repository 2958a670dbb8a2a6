package bus

import (
	"slices"
	"strings"
)

// crossAccountPrefix begins the reply subject that NATS gives a request from another account.
const crossAccountPrefix = "_R_."

// messageKinds lists the second tokens of the subjects on which a message without a reply subject takes effect.
var messageKinds = []string{"pub", "fire", "live", "user", "session", "in", "rpc", "event"}

// IsInbox reports whether subject is an inbox of a node, or another one that NATS has named.
func IsInbox(subject string) bool {
	return strings.HasPrefix(subject, "_INBOX") || CrossesAccounts(subject)
}

// CrossesAccounts reports whether a request came from another NATS account. A client may respond on such a reply
// subject, but must not use it as the reply subject of another message.
func CrossesAccounts(reply string) bool { return strings.HasPrefix(reply, crossAccountPrefix) }

// CanReply reports whether it is safe to send a backend a response on subject. The backend chooses
// the reply subject, and this node has more permissions than the backend. A response on an
// arbitrary subject could therefore reach another tenant's channels or the JetStream API.
func (s *Subjects) CanReply(subject string) bool {
	return IsInbox(subject) || s.isCustomInbox(subject)
}

// isCustomInbox reports whether a backend may use subject as an inbox with its own prefix. That excludes the
// subjects of NATS, of this cluster, and of any other hawser cluster on the same servers.
func (s *Subjects) isCustomInbox(subject string) bool {
	first, rest, _ := strings.Cut(subject, ".")
	second, _, _ := strings.Cut(rest, ".")
	if rest == "" || strings.HasPrefix(subject, s.Public) || strings.HasPrefix(subject, s.internal) {
		return false
	}
	isInternal := strings.HasPrefix(first, "_") && !strings.HasPrefix(strings.ToUpper(first), "_INBOX")
	if isInternal || strings.HasPrefix(first, "$") || slices.Contains(messageKinds, second) {
		return false
	}
	for token := range strings.SplitSeq(subject, ".") {
		if token == "" || token == "*" || token == ">" {
			return false
		}
	}
	return true
}
