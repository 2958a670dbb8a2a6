package catchup

import (
	"encoding/binary"
	"encoding/hex"
	"strconv"
	"strings"

	"github.com/cespare/xxhash/v2"
)

// Subjects builds and parses the subjects and stamps under one prefix. It is immutable.
type Subjects struct {
	fire, user, session string // the released subject prefixes
	addressed           string // begins the subject of a message for a session on one node
	internal            string // for example, "_hw."
	plainStamp          string // begins a stamp that expects no response
	inboxStamp          string // begins a stamp that contains a reply subject
}

// NewSubjects returns the subjects for a prefix such as "hw".
func NewSubjects(prefix string) *Subjects {
	return &Subjects{
		fire:       prefix + ".fire.",
		user:       prefix + ".user.",
		session:    prefix + ".session.",
		addressed:  "_" + prefix + ".direct.",
		internal:   "_" + prefix + ".",
		plainStamp: "_" + prefix + ".sent.",
		inboxStamp: "_INBOX._" + prefix + ".",
	}
}

// Marks returns the subject to which every lane must subscribe.
func (s *Subjects) Marks() string { return s.internal + "latest" }

func (s *Subjects) requests(process string) string { return s.internal + "missed." + process }

// Carries reports whether a subject is that of a publication without history or of a direct message.
func (s *Subjects) Carries(subject string) bool {
	return strings.HasPrefix(subject, s.fire) || strings.HasPrefix(subject, s.user) ||
		strings.HasPrefix(subject, s.session) || strings.HasPrefix(subject, s.addressed)
}

// keyOf returns the tenant and the key of a subject for which Carries is true.
func (s *Subjects) keyOf(subject string) (tenant, key string) {
	prefix := s.fire
	if strings.HasPrefix(subject, s.user) {
		prefix = s.user
	} else if strings.HasPrefix(subject, s.session) {
		prefix = s.session
	} else if rest, isAddressed := strings.CutPrefix(subject, s.addressed); isAddressed {
		_, rest, _ = strings.Cut(rest, ".") // the node is part of the key
		prefix = subject[:len(subject)-len(rest)]
	}
	tenant, _, _ = strings.Cut(strings.TrimPrefix(subject, prefix), ".")
	if prefix == s.fire {
		return tenant, subject
	}
	return tenant, subject[:len(prefix)+len(tenant)]
}

// A stamp is sent as the reply subject of a message. A header would be slower to parse, and would count toward
// max_payload.
type stamp struct {
	process          string
	number, previous uint64 // previous is 0 if the sender remembers no earlier message of the key
	inbox            string // the message's own reply subject, or ""
}

// format returns the reply subject for a stamp. If the stamp has an inbox, the result is an inbox too, and the
// sender passes on what arrives there. Subscribers that know nothing of stamps can therefore respond.
func (s *Subjects) format(st stamp) string {
	var buffer [160]byte
	text := append(buffer[:0], s.plainStamp...)
	if st.inbox != "" {
		text = append(buffer[:0], s.inboxStamp...)
	}
	text = append(text, st.process...)
	text = strconv.AppendUint(append(text, '.'), st.number, 10)
	text = strconv.AppendUint(append(text, '.'), st.previous, 10)
	if st.inbox != "" {
		text = append(append(text, '.'), st.inbox...)
	}
	return string(text)
}

// A seal binds a stamp to the subject of its message. It is sealMark and a hash in hexadecimal digits, at the end of
// the stamp.
const (
	sealMark  = "~s"
	sealBytes = len(sealMark) + 8
)

func sealOf(subject string) (seal [sealBytes]byte) {
	var hash [4]byte
	binary.BigEndian.PutUint32(hash[:], uint32(xxhash.Sum64String(subject)))
	hex.Encode(seal[copy(seal[:], sealMark):], hash[:])
	return seal
}

// formatSealed is like format, but adds the seal of a subject.
func (s *Subjects) formatSealed(st stamp, subject string) string {
	seal := sealOf(subject)
	if st.inbox == "" {
		return s.format(st) + "." + string(seal[:])
	}
	return s.format(st) + string(seal[:])
}

// cutSeal returns the text before the seal, and the seal if there is one.
func cutSeal(text string) (before, seal string) {
	if i := len(text) - sealBytes; i >= 0 && strings.HasPrefix(text[i:], sealMark) {
		return text[:i], text[i:]
	}
	return text, ""
}

// IsForOtherSubject reports whether a reply subject is a stamp that was sealed for another subject.
func (s *Subjects) IsForOtherSubject(reply, subject string) bool {
	_, seal := cutSeal(reply)
	if seal == "" || strings.HasPrefix(subject, s.internal) {
		return false // a fetched message is sent to the lane's inbox, but keeps its seal
	}
	own := sealOf(subject)
	return seal != string(own[:]) && s.IsNumbered(reply)
}

// parse reverses format and formatSealed.
func (s *Subjects) parse(reply string) (st stamp, ok bool) {
	rest, ok := s.cutStampPrefix(reply)
	if !ok {
		return stamp{}, false
	}
	st.process, rest, _ = strings.Cut(rest, ".")
	number, rest, _ := strings.Cut(rest, ".")
	previous, inbox, _ := strings.Cut(rest, ".")
	var errNumber, errPrevious error
	st.number, errNumber = strconv.ParseUint(number, 10, 63)
	st.previous, errPrevious = strconv.ParseUint(previous, 10, 63)
	st.inbox, _ = cutSeal(inbox)
	return st, errNumber == nil && errPrevious == nil && st.previous < st.number
}

func (s *Subjects) cutStampPrefix(reply string) (rest string, ok bool) {
	if rest, ok = strings.CutPrefix(reply, s.plainStamp); ok {
		return rest, true
	}
	return strings.CutPrefix(reply, s.inboxStamp)
}

// IsNumbered reports whether the message with the given reply subject can be fetched again.
func (s *Subjects) IsNumbered(reply string) bool {
	_, ok := s.parse(reply)
	return ok
}

// ReplyOf returns the reply subject that a message had before it was stamped.
func (s *Subjects) ReplyOf(reply string) string {
	if st, ok := s.parse(reply); ok {
		return st.inbox
	}
	return reply
}

// OriginOf returns the process that has stamped a message, and its uptime in microseconds at that moment.
// The process is empty if the message has no stamp.
func (s *Subjects) OriginOf(reply string) (process string, uptime uint64) {
	st, ok := s.parse(reply)
	if !ok {
		return "", 0
	}
	return st.process, st.number
}
