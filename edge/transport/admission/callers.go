package admission

import (
	"hash/fnv"
	"sync"

	"golang.org/x/crypto/cryptobyte"
)

const (
	// A pass lets one TLS handshake skip the turnstile. Each urgent request earns passesPerRequest for its caller, who
	// can save up to maxPasses. Clients that look like that caller therefore get only a few free handshakes.
	passesPerRequest, maxPasses = 4, 64
	// callersPerGeneration limits a callerTable to twice this number of entries.
	callersPerGeneration = 8192
)

// TLS extensions that tell programs apart, and that stay the same when a session is resumed (RFC 8446 §4.2).
const extensionServerName, extensionALPN = 0, 16

// A caller identifies the program behind a TLS socket before any cryptography. It is a hash of the client's address
// and of the stable parts of its ClientHello. It is 0 if the program is unknown.
type caller uint64

// Identify records the start of a socket's ClientHello, which may be incomplete. It must be called after
// ApplyProxyHeader.
func (in *Entry) Identify(hello []byte) {
	h := fnv.New64a()
	h.Write(in.from.AsSlice())
	// The record header, the message header, the version and the random value precede the session ID (RFC 8446 §4.1.2).
	s := cryptobyte.String(hello)
	var skipped, suites, body cryptobyte.String
	if s.Skip(5+4+2+32) && s.ReadUint8LengthPrefixed(&skipped) && s.ReadUint16LengthPrefixed(&suites) {
		for suite := []byte(nil); suites.ReadBytes(&suite, 2); {
			if isGrease := suite[0] == suite[1] && suite[0]&0x0f == 0x0a; !isGrease { // random values, RFC 8701
				h.Write(suite)
			}
		}
	}
	var serverName, protocols []byte // some browsers shuffle their extensions
	if s.ReadUint8LengthPrefixed(&skipped) && s.Skip(2) {
		for kind := uint16(0); s.ReadUint16(&kind) && s.ReadUint16LengthPrefixed(&body); {
			switch kind {
			case extensionServerName:
				serverName = body
			case extensionALPN:
				protocols = body
			}
		}
	}
	h.Write(serverName)
	h.Write(protocols)
	in.caller = caller(h.Sum64())
}

// callers remembers what the recent callers have asked for, because TLS hides a request until the expensive part of
// its socket's work has been done. The memory decides only who waits, and never who is admitted.
type callers struct {
	mu      sync.Mutex
	passes  callerTable[int]    // guarded by mu
	tenants callerTable[string] // guarded by mu; the registered tenant of each caller's last handshake
}

func (c *callers) grantPasses(who caller) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.passes.set(who, min(c.passes.get(who)+passesPerRequest, maxPasses))
}

func (c *callers) usePass(who caller) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	left := c.passes.get(who)
	if left > 0 {
		c.passes.set(who, left-1)
	}
	return left > 0
}

func (c *callers) setTenant(who caller, tenant string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.tenants.set(who, tenant)
}

func (c *callers) tenantOf(who caller) string {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.tenants.get(who)
}

// A callerTable is a map that forgets the entries that have not been set for the longest time.
type callerTable[V any] struct{ current, previous map[caller]V }

func (t *callerTable[V]) get(who caller) V {
	if v, ok := t.current[who]; ok {
		return v
	}
	return t.previous[who]
}

func (t *callerTable[V]) set(who caller, v V) {
	if who == 0 {
		return
	}
	if t.current == nil || len(t.current) >= callersPerGeneration {
		t.current, t.previous = make(map[caller]V), t.current
	}
	t.current[who] = v
}
