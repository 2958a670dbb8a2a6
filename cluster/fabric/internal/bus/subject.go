package bus

import (
	"cmp"
	"fmt"
	"strings"

	"hawser/cluster/fabric/status"
	"hawser/cluster/fabric/streams"
	"hawser/proto/names"
)

// Subjects makes and reads the subjects of one prefix. It is immutable.
type Subjects struct {
	Fire, In, Rpc, User, Session string // each ends in a dot
	Pub, Live                    string // into a stream, and out of it; the same
	Canary                       string // whole subject
	Stray                        string // ends in a dot; see mapStrays
	Stream                       string // what the names of hawser's own streams begin with
}

// NewSubjects returns the subjects of a prefix, and of a node's canary.
func NewSubjects(prefix, node string) Subjects {
	return Subjects{
		Fire:    prefix + ".fire.",
		In:      prefix + ".in.",
		Rpc:     prefix + ".rpc.",
		User:    prefix + ".user.",
		Session: prefix + ".session.",
		Pub:     prefix + ".pub.",
		Live:    prefix + ".live.",
		Canary:  "_" + prefix + ".canary." + node,
		Stray:   "_" + prefix + ".stray.",
		Stream:  streams.Prefix(prefix),
	}
}

// Kind is what a subject that came in is about.
type Kind uint8

// The kinds.
const (
	KindForeign Kind = iota // none of ours, or malformed
	KindFire
	KindPub // only strays
	KindUser
	KindSession
	KindCanary
)

// Parse splits a subject that came in. Any client of NATS that may publish below
// our prefix chooses it, so everything is checked; name is the channel, the user id or
// the session id.
func (s *Subjects) Parse(subject string) (k Kind, tenant, name string) {
	switch {
	case strings.HasPrefix(subject, s.Fire):
		k, subject = KindFire, subject[len(s.Fire):]
	case strings.HasPrefix(subject, s.Pub):
		k, subject = KindPub, subject[len(s.Pub):]
	case strings.HasPrefix(subject, s.Session):
		k, subject = KindSession, subject[len(s.Session):]
	case strings.HasPrefix(subject, s.User):
		k, subject = KindUser, subject[len(s.User):]
	case subject == s.Canary:
		return KindCanary, "", ""
	default:
		return KindForeign, "", ""
	}
	tenant, name, _ = strings.Cut(subject, ".")
	if names.CheckTenant(tenant) != nil {
		return KindForeign, "", ""
	}
	var err error
	switch k {
	case KindFire, KindPub:
		err = names.CheckChannel(name)
	case KindSession:
		err = CheckSession(name)
	case KindUser:
		name, err = names.UnescapeUser(name) // dots in it are its own
	}
	if err != nil {
		return KindForeign, "", ""
	}
	return k, tenant, name
}

// FireSubject is the subject of a channel, or why there is none.
func (s *Subjects) FireSubject(tenant, channel string) (string, *status.Error) {
	return JoinSubject(s.Fire, tenant, channel, names.CheckChannel)
}

// JoinSubject joins prefix, tenant and name when both are good.
func JoinSubject(prefix, tenant, name string, check func(string) error) (string, *status.Error) {
	if err := names.CheckTenant(tenant); err != nil {
		return "", status.BadName(err)
	}
	if err := check(name); err != nil {
		return "", status.BadName(err)
	}
	return prefix + tenant + "." + name, nil
}

// CheckSession reports why s cannot be a session id.
func CheckSession(s string) error {
	const most = 128 // bytes; subjects stay below 256
	if len(s) > most || !names.IsToken(s) {
		return fmt.Errorf("session %q: want 1 to %d letters, digits, _ and -", names.Clip(s), most)
	}
	return nil
}

// CheckSender reports why a user and a session cannot be headers.
func CheckSender(user, session string) *status.Error {
	if err := CheckSession(session); err != nil {
		return status.BadName(err)
	}
	return CheckUser(user)
}

// CheckUser reports why a user cannot be a header; an anonymous one can. NATS
// trims header values, so " ann" would reach the others as "ann".
func CheckUser(user string) *status.Error {
	if user == "" {
		return nil
	}
	if err := names.CheckUser(user); err != nil {
		return status.BadName(err)
	}
	if strings.TrimSpace(user) != user {
		return status.BadName(fmt.Errorf("user %q begins or ends with a space", names.Clip(user)))
	}
	return nil
}

// IsInbox reports whether an answer may go to subject. The publisher chooses the
// reply subject, and this node has more rights: an answer to any subject could reach
// another tenant's channels, or $JS.API. _R_ is what NATS makes of an inbox across
// accounts.
func IsInbox(subject string) bool {
	return strings.HasPrefix(subject, "_INBOX") || strings.HasPrefix(subject, "_R_.")
}

// CheckDirect reports why subject leads to no user and no session; nil when it
// is of another kind.
func (s *Subjects) CheckDirect(subject string) error {
	check := CheckSession
	rest, direct := strings.CutPrefix(subject, s.Session)
	if !direct {
		check = func(name string) error { _, err := names.UnescapeUser(name); return err }
		if rest, direct = strings.CutPrefix(subject, s.User); !direct {
			return nil
		}
	}
	tenant, name, _ := strings.Cut(rest, ".")
	return cmp.Or(names.CheckTenant(tenant), check(name))
}
