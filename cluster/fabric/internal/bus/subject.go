package bus

import (
	"cmp"
	"errors"
	"fmt"
	"strings"

	"hawser/cluster/fabric/status"
	"hawser/cluster/fabric/streams"
	"hawser/proto/names"
)

// Subjects builds and parses the NATS subjects under one prefix. It is immutable.
type Subjects struct {
	Fire, In, Rpc, User, Session string // subject prefixes, each with a trailing dot
	Pub, Live                    string // subject prefixes for messages into and out of a history stream
	Canary                       string // full subject for the test messages that this node sends to itself
	Addressed                    string // subject prefix of the messages for sessions that are sent to this node only
	Listeners                    string // full subject to which only nodes subscribe, and on which nothing is sent
	Public                       string // the common beginning of the subjects above, such as "hw."
	Send                         string // an embedded server maps this subject prefix to Public; see Bypass
	Stream                       string // prefix of the names of hawser's JetStream streams

	internal, ownListeners string
}

// NewSubjects returns the subjects for the given prefix and node.
func NewSubjects(prefix, node string) Subjects {
	s := Subjects{
		Fire:    prefix + ".fire.",
		In:      prefix + ".in.",
		Rpc:     prefix + ".rpc.",
		User:    prefix + ".user.",
		Session: prefix + ".session.",
		Pub:     prefix + ".pub.",
		Live:    prefix + ".live.",
		Canary:  "_" + prefix + ".canary." + node,
		Public:  prefix + ".",
		Send:    "_" + prefix + ".send.",
		Stream:  streams.Prefix(prefix),

		Listeners: "_" + prefix + ".listeners",
		internal:  "_" + prefix + ".",
	}
	s.Addressed, s.ownListeners = s.AddressedTo(node), s.ListenersOn(node)
	return s
}

// AddressedTo returns the value of Addressed on the given node. The tenant and the session follow it.
func (s *Subjects) AddressedTo(node string) string { return s.internal + "direct." + node + "." }

// DeclinesTo returns the subject on which an origin learns that a node lacks the recipient of a direct message.
func (s *Subjects) DeclinesTo(origin string) string { return s.internal + "declined." + origin }

// ListenersOn returns the prefix of the subjects on which a node reports whether a tenant's messages for
// sessions have listeners.
func (s *Subjects) ListenersOn(node string) string { return s.Listeners + "." + node + "." }

// IsDirect reports whether a subject addresses a user or a session.
func (s *Subjects) IsDirect(subject string) bool {
	return strings.HasPrefix(subject, s.User) || strings.HasPrefix(subject, s.Session)
}

// Bypass returns the subject on which a node reaches the subscribers of the given one. An embedded server would
// otherwise take the node for a backend, and pass the message to package entry.
func (s *Subjects) Bypass(subject string) string {
	if strings.HasPrefix(subject, s.Fire) || strings.HasPrefix(subject, s.Pub) || s.IsDirect(subject) {
		return s.Send + subject[len(s.Public):]
	}
	return subject
}

// Kind classifies the subject of an incoming message.
type Kind uint8

// The kinds of subjects.
const (
	KindForeign Kind = iota // malformed, or not a hawser subject
	KindFire
	KindPub // received only by package entry
	KindUser
	KindSession
	KindCanary
	KindAddressed // for a session, and sent to this node only
	KindListeners // see Subjects.ListenersOn
)

// TenantOf returns the tenant in a valid hw.pub or hw.fire subject.
func (s *Subjects) TenantOf(subject string) string {
	rest, ok := strings.CutPrefix(subject, s.Pub)
	if !ok {
		rest = strings.TrimPrefix(subject, s.Fire)
	}
	tenant, _, _ := strings.Cut(rest, ".")
	return tenant
}

// Parse splits the subject of an incoming message. The returned name is a channel, a user
// ID or a session ID. Every part is validated, because the subject can be chosen by any
// NATS client with permission to publish under the prefix.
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
	case strings.HasPrefix(subject, s.Addressed):
		k, subject = KindAddressed, subject[len(s.Addressed):]
	case strings.HasPrefix(subject, s.ownListeners):
		k, subject = KindListeners, subject[len(s.ownListeners):]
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
		name, err = names.ParseSubject(name)
	case KindSession, KindAddressed:
		err = CheckSession(name)
	case KindUser:
		name, err = names.UnescapeUser(name) // a user ID may contain dots
	}
	if err != nil {
		return KindForeign, "", ""
	}
	return k, tenant, name
}

// FireSubject returns the subject of a channel without history, or an error if a name is
// invalid.
func (s *Subjects) FireSubject(tenant, channel string) (string, *status.Error) {
	return ChannelSubject(s.Fire, tenant, channel)
}

// ChannelSubject validates tenant and channel and appends their subject tokens to prefix.
func ChannelSubject(prefix, tenant, channel string) (string, *status.Error) {
	if err := cmp.Or(names.CheckTenant(tenant), names.CheckChannel(channel)); err != nil {
		return "", status.BadName(err)
	}
	return prefix + tenant + "." + names.Subject(channel), nil
}

// JoinSubject validates tenant and name and appends them to prefix.
func JoinSubject(prefix, tenant, name string, check func(string) error) (string, *status.Error) {
	if err := names.CheckTenant(tenant); err != nil {
		return "", status.BadName(err)
	}
	if err := check(name); err != nil {
		return "", status.BadName(err)
	}
	return prefix + tenant + "." + name, nil
}

// CheckSession returns an error if s is not a valid session ID.
func CheckSession(s string) error {
	const most = 128 // keeps subjects shorter than 256 bytes
	if len(s) > most || !names.IsToken(s) {
		return fmt.Errorf("invalid session ID %q: must be 1 to %d letters, digits, _ or -", names.Clip(s), most)
	}
	return nil
}

// CheckSender returns an error if the user ID or session ID cannot be sent as a header.
func CheckSender(user, session string) *status.Error {
	if err := CheckSession(session); err != nil {
		return status.BadName(err)
	}
	return CheckUser(user)
}

// CheckUser returns an error if the user ID cannot be sent as a header. The empty ID of an
// anonymous client is valid. Leading and trailing spaces are rejected, because NATS trims
// header values and " ann" would arrive as "ann".
func CheckUser(user string) *status.Error {
	if user == "" {
		return nil
	}
	if err := names.CheckUser(user); err != nil {
		return status.BadName(err)
	}
	if strings.TrimSpace(user) != user {
		return status.BadName(fmt.Errorf("user ID %q starts or ends with a space", names.Clip(user)))
	}
	return nil
}

// CheckDirect returns an error if subject is a user or session subject that contains an
// invalid name. It returns nil for all other subjects.
func (s *Subjects) CheckDirect(subject string) error {
	check := CheckSession
	rest, direct := strings.CutPrefix(subject, s.Session)
	if !direct {
		check = func(name string) error { _, err := names.UnescapeUser(name); return err }
		rest, direct = strings.CutPrefix(subject, s.User)
		if !direct {
			return nil
		}
	}
	tenant, name, _ := strings.Cut(rest, ".")
	return cmp.Or(names.CheckTenant(tenant), check(name))
}

// Explain returns the reason why Parse does not accept the subject of a backend's message.
func (s *Subjects) Explain(subject string) error {
	err := s.CheckDirect(subject)
	for _, prefix := range []string{s.Pub, s.Fire} {
		if rest, ok := strings.CutPrefix(subject, prefix); ok {
			_, _, err = CutChannel(rest)
		}
	}
	return cmp.Or(err, errors.New("hawser has no such subject"))
}

// CutChannel parses the end of a subject, which consists of a tenant and a channel.
func CutChannel(tokens string) (tenant, channel string, err error) {
	tenant, tokens, _ = strings.Cut(tokens, ".")
	channel, err = names.ParseSubject(tokens)
	return tenant, channel, cmp.Or(names.CheckTenant(tenant), err)
}
