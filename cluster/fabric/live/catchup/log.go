package catchup

import (
	"cmp"
	"slices"
	"time"

	"github.com/nats-io/nats.go"
)

const (
	// retention is how long a sender can repeat a message. An overload extends it to maxRetention, because the
	// delay of a late node would otherwise become a loss, and the reconnects would add to the overload.
	retention, maxRetention = time.Minute, 10 * time.Minute
	// messageOverhead is the memory that a retained message needs apart from its contents, in bytes.
	messageOverhead = 128
	// headerOverhead is the memory that a message's map of headers needs apart from its contents.
	headerOverhead = 384
	// maxLogKeys limits the remembered keys. One tenant can use half of them.
	maxLogKeys = 1 << 18
)

// A message is a retained message. It is immutable.
type message struct {
	number, previous uint64
	key, subject     string
	inbox            string
	header           nats.Header
	data             []byte
}

func (m *message) size() int {
	size := messageOverhead + len(m.subject) + len(m.inbox) + len(m.data)
	if m.header != nil {
		size += headerOverhead
	}
	for name, values := range m.header {
		for _, value := range values {
			size += len(name) + len(value)
		}
	}
	return size
}

// A log holds a sender's recent messages. It remembers the latest number of each key for longer, so that it can
// say which channels have lost a message that it no longer has. It is not safe for concurrent use.
//
// Invariant: every message is either retained, or covered by the number of its key, or covered by a value of
// forgotten. A lane that asks can therefore never miss a message without learning of it.
type log struct {
	maxBytes, maxKeys int // immutable

	tenants     map[string]*tenantLog
	bytes, keys int
	forgotten   uint64 // the latest number of the tenants that have been removed
}

// A tenantLog is a tenant's part of a log. A tenant that fills the log displaces only its own messages.
type tenantLog struct {
	messages []message // oldest first; all are after forgotten
	bytes    int

	newer, older generation
	forgotten    uint64 // the latest number that has left the generations
}

// A generation holds the latest numbers of the keys that were used during one period.
type generation struct {
	numbers map[string]uint64
	top     uint64
}

func newLog(maxBytes, maxKeys int) *log {
	return &log{maxBytes: maxBytes, maxKeys: maxKeys, tenants: make(map[string]*tenantLog)}
}

// latest returns the number of a key's latest message, or 0 if the log does not remember one.
func (t *tenantLog) latest(key string) uint64 {
	if t == nil {
		return 0
	}
	if number, exists := t.newer.numbers[key]; exists {
		return number
	}
	return t.older.numbers[key]
}

func (t *tenantLog) keys() int { return len(t.newer.numbers) + len(t.older.numbers) }

// after returns the retained messages with a higher number.
func (t *tenantLog) after(number uint64) []message {
	if t == nil {
		return nil
	}
	i, _ := slices.BinarySearchFunc(t.messages, number+1, func(m message, n uint64) int {
		return cmp.Compare(m.number, n)
	})
	return t.messages[i:]
}

// forgottenOf returns the number up to which a tenant may have had messages on keys that the log does not remember.
func (l *log) forgottenOf(tenant string) uint64 {
	if t := l.tenants[tenant]; t != nil {
		return max(t.forgotten, l.forgotten)
	}
	return l.forgotten
}

// tenant returns a tenant's part of the log, which it creates if necessary.
func (l *log) tenant(name string) *tenantLog {
	t := l.tenants[name]
	if t == nil {
		t = new(tenantLog)
		l.tenants[name] = t
	}
	return t
}

// remember sets the latest number of a key.
func (l *log) remember(t *tenantLog, key string, number uint64) {
	if t.newer.numbers == nil {
		t.newer.numbers = make(map[string]uint64)
	}
	known := t.keys()
	t.newer.numbers[key], t.newer.top = number, max(t.newer.top, number)
	l.keys += t.keys() - known
}

func (l *log) retain(t *tenantLog, m message) {
	size := m.size()
	t.messages = append(t.messages, m)
	t.bytes += size
	l.bytes += size
}

// add appends a new message, and applies the limits.
func (l *log) add(tenant string, m message) {
	t := l.tenant(tenant)
	l.remember(t, m.key, m.number)
	l.retain(t, m)

	if len(t.newer.numbers) >= l.maxKeys/4 {
		l.rotate(tenant, t)
	}
	if l.keys > l.maxKeys {
		l.trimKeys()
	}
	if l.bytes > l.maxBytes {
		l.trimBytes()
	}
}

// dropWhile drops a tenant's oldest messages for as long as the condition holds.
func (l *log) dropWhile(t *tenantLog, holds func(oldest *message) bool) {
	for len(t.messages) > 0 && holds(&t.messages[0]) {
		size := t.messages[0].size()
		t.bytes -= size
		l.bytes -= size
		t.messages[0] = message{}
		t.messages = t.messages[1:]
	}
	if len(t.messages) == 0 {
		t.messages = nil // releases the backing array
	}
}

// trimBytes frees a sixteenth of the log at the expense of the largest tenants.
func (l *log) trimBytes() {
	for l.bytes > l.maxBytes-l.maxBytes/16 {
		level := 0
		for _, t := range l.tenants {
			level = max(level, t.bytes*15/16)
		}
		for _, t := range l.tenants {
			l.dropWhile(t, func(*message) bool { return t.bytes > level })
		}
	}
}

// trimKeys frees a quarter of the keys at the expense of the tenants that have the most.
func (l *log) trimKeys() {
	for l.keys > l.maxKeys-l.maxKeys/4 {
		level := 0
		for _, t := range l.tenants {
			level = max(level, t.keys()/2)
		}
		for tenant, t := range l.tenants {
			if t.keys() > level {
				l.rotate(tenant, t)
			}
		}
	}
}

// rotate forgets a tenant's older generation, and starts a new one.
func (l *log) rotate(tenant string, t *tenantLog) {
	l.keys -= len(t.older.numbers)
	t.forgotten = max(t.forgotten, t.older.top)
	t.newer, t.older = generation{}, t.newer
	l.dropWhile(t, func(m *message) bool { return m.number <= t.forgotten })
	if t.keys() == 0 {
		l.forgotten = max(l.forgotten, t.forgotten)
		delete(l.tenants, tenant)
	}
}

func (l *log) rotateAll() {
	for tenant, t := range l.tenants {
		l.rotate(tenant, t)
	}
}

// dropThrough drops the messages up to a number, but remembers their keys.
func (l *log) dropThrough(number uint64) {
	for _, t := range l.tenants {
		l.dropWhile(t, func(m *message) bool { return m.number <= number })
	}
}
