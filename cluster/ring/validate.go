package ring

import (
	"strings"
	"unicode/utf8"

	clusterv1 "hawser/proto/cluster/v1"
)

// The validation in this file deliberately avoids proto/names and net/url. An update of Go
// or of another package must never change which values a voter accepts.

// MaxIDBytes is the maximum length of a node, drain, rebalance or join token ID.
const MaxIDBytes = 64

// isID reports whether s consists of 1 to 64 characters from [A-Za-z0-9_-].
func isID(s string) bool {
	for i := range len(s) {
		c := s[i]
		letter := 'a' <= c && c <= 'z' || 'A' <= c && c <= 'Z'
		if !letter && (c < '0' || c > '9') && c != '_' && c != '-' {
			return false
		}
	}
	return len(s) > 0 && len(s) <= MaxIDBytes
}

func checkID(what, s string) outcome {
	if !isID(s) {
		return invalidOutcome("%s %s: must be 1 to %d letters, digits, underscores or hyphens", what, quote(s), MaxIDBytes)
	}
	return done
}

// checkText validates free-form text. Control characters are rejected because they would
// break tables and log lines.
func checkText(what, s string) outcome {
	if len(s) > MaxTextBytes {
		return invalidOutcome("%s is too long: %d bytes (maximum %d)", what, len(s), MaxTextBytes)
	}
	if !utf8.ValidString(s) || strings.ContainsFunc(s, func(r rune) bool { return r < ' ' || r == 0x7f }) {
		return invalidOutcome("%s %s: must be UTF-8 without control characters", what, quote(s))
	}
	return done
}

// checkAddress validates a URL or a host:port address. The empty string is valid, because
// addresses are optional.
func checkAddress(what, s string, most int, schemes ...string) outcome {
	if s == "" {
		return done
	}
	if len(s) > most {
		return invalidOutcome("%s is too long: %d bytes (maximum %d)", what, len(s), most)
	}
	if strings.ContainsFunc(s, func(r rune) bool { return r <= ' ' || r >= 0x7f }) {
		return invalidOutcome("%s %s: must be printable ASCII without spaces", what, quote(s))
	}
	if len(schemes) == 0 {
		return done
	}
	for _, scheme := range schemes {
		if rest, ok := strings.CutPrefix(s, scheme); ok && rest != "" {
			return done
		}
	}
	return invalidOutcome("%s %s: must have the form %shost:port", what, quote(s), strings.Join(schemes, "host:port or "))
}

// checkPinKey checks that key has the form tenant/session.
func checkPinKey(key string) outcome {
	tenant, session, _ := strings.Cut(key, "/")
	if len(key) > MaxKeyBytes || tenant == "" || session == "" {
		return invalidOutcome("pin key %s: must have the form tenant/session and be at most %d bytes long", quote(key), MaxKeyBytes)
	}
	if !utf8.ValidString(key) || strings.ContainsFunc(key, func(r rune) bool { return r < ' ' || r == 0x7f }) {
		return invalidOutcome("pin key %s: must be UTF-8 without control characters", quote(key))
	}
	return done
}

// firstFailure returns the first failed outcome, or the "done" outcome if all checks
// passed.
func firstFailure(checks ...outcome) outcome {
	for _, o := range checks {
		if !o.ok() {
			return o
		}
	}
	return done
}

// checkNode validates the fields of a node record.
func checkNode(n *clusterv1.Node) outcome {
	return firstFailure(
		checkID("node", n.GetId()),
		checkAddress("public_url", n.GetPublicUrl(), MaxURLBytes, "ws://", "wss://"),
		checkAddress("admin_url", n.GetAdminUrl(), MaxURLBytes, "http://", "https://"),
		checkAddress("peer_addr", n.GetPeerAddr(), MaxAddrBytes),
		checkAddress("nats_route", n.GetNatsRoute(), MaxAddrBytes),
		checkText("zone", n.GetZone()),
		checkText("program", n.GetProgram()),
		checkText("reason", n.GetReason()),
		checkWeight(n.GetWeight()),
		checkHealth(n.GetHealthPermille()),
	)
}

func checkWeight(weight uint32) outcome {
	if weight > MaxWeight {
		return invalidOutcome("weight %d: must be between 0 (no new sessions) and %d; the default is %d", weight, MaxWeight, NominalWeight)
	}
	return done
}

// checkHealth accepts only the five health levels. If the levels were more fine-grained,
// measurement noise would move keys between nodes.
func checkHealth(permille uint32) outcome {
	switch permille {
	case 0, 250, 500, 750, HealthyPermille:
		return done
	}
	return invalidOutcome("health %d: must be 0, 250, 500, 750 or 1000 (parts per thousand)", permille)
}
