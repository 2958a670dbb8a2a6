package unnumbered

import (
	"crypto/sha256"
	"encoding/binary"
	"maps"
	"slices"

	"github.com/nats-io/nats.go"

	"hawser/cluster/fabric/internal/bus"
	"hawser/proto/names"
	"hawser/proto/support/fair"
	pausev1 "hawser/proto/support/pause/v1"
)

const (
	// maxBacklogBytes limits a backlog. It is half of the largest response on the peer port.
	maxBacklogBytes = 32 << 20
	// backlogOverhead is the memory that a message needs apart from its contents, in bytes.
	backlogOverhead = 192
	// maxOverflowed limits the subjects that a backlog lists as incomplete.
	maxOverflowed = 4096
)

// backlogShare is the part of a backlog that one tenant may fill.
var backlogShare = fair.Share{Num: 3, Den: 4}

// A backlog holds the publications without history and the direct messages that wait for a node
// during its upgrade. It is not safe for concurrent use.
type backlog struct {
	messages   []*nats.Msg
	bytes      fair.Counter[string] // by tenant
	overflowed map[string]bool      // the subjects of the dropped messages; at most maxOverflowed+1
}

func newBacklog() *backlog {
	return &backlog{bytes: fair.Counter[string]{Capacity: maxBacklogBytes}, overflowed: make(map[string]bool)}
}

// add appends a message, and reports whether it fits. After a message has been dropped, so are the later
// ones on its subject, because the replay could otherwise reorder them.
func (b *backlog) add(tenant string, m *nats.Msg) bool {
	cost := m.Size() + backlogOverhead
	if !b.overflowed[m.Subject] && !b.isAbandoned() && b.bytes.Admits(tenant, cost, backlogShare) {
		b.bytes.Add(cost, tenant)
		b.messages = append(b.messages, m)
		return true
	}
	if !b.isAbandoned() {
		b.overflowed[m.Subject] = true
	}
	return false
}

// isAbandoned reports whether too many subjects have overflowed to list them.
func (b *backlog) isAbandoned() bool { return len(b.overflowed) > maxOverflowed }

func (b *backlog) encode() *pausev1.Backlog {
	encoded := &pausev1.Backlog{Overflowed: slices.Collect(maps.Keys(b.overflowed)), Incomplete: b.isAbandoned()}
	for _, m := range b.messages {
		encoded.Messages = append(encoded.Messages, bus.EncodeMessage(m))
	}
	return encoded
}

// shortHash returns the same value in every release. It is cryptographic, so that a tenant cannot make
// its own subject or message collide with that of another.
func shortHash(data []byte) uint64 {
	sum := sha256.Sum256(data)
	return binary.BigEndian.Uint64(sum[:])
}

// fingerprint identifies a message by its contents, which include the stamp of a node or the inbox of a requester.
func fingerprint(m *nats.Msg) uint64 {
	contents := []byte(m.Subject + " " + m.Reply + "\n")
	for _, name := range slices.Sorted(maps.Keys(m.Header)) {
		for _, value := range m.Header[name] {
			contents = append(contents, name+":"+value+"\n"...)
		}
	}
	return shortHash(append(append(contents, '\n'), m.Data...))
}

// hashSubject returns the hash by which backlogSubjects lists a subject. The other arguments are the subject's parts.
func hashSubject(subjects *bus.Subjects, subject string, kind bus.Kind, tenant, name string) uint64 {
	if kind == bus.KindUser { // a user ID has several spellings
		subject = subjects.User + tenant + "." + names.EscapeUser(name)
	}
	return shortHash([]byte(subject))
}

// fingerprints counts messages or subjects by their hash.
type fingerprints map[uint64]int

func countHashes(hashes []uint64) fingerprints {
	counts := make(fingerprints, len(hashes))
	for _, hash := range hashes {
		counts[hash]++
	}
	return counts
}

// take removes one occurrence of a fingerprint, and reports whether there was one.
func (s fingerprints) take(id uint64) bool {
	if s[id] == 0 {
		return false
	}
	s[id]--
	return true
}
