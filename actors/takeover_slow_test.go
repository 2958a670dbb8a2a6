//go:build slow

package actors

import (
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"hawser/proto/codec"
	"hawser/tests/testkit"
)

// owing reports whether any takeover is still unconfirmed.
func (m *mesh) owing(all map[string]*world) bool {
	for _, w := range all {
		if w.system.unconfirmed.count() > 0 {
			return true
		}
	}
	return len(m.waiting) > 0
}

// TestOneHomeAgainstModel resumes sessions on random nodes with random tokens, including
// old tokens. Messages between nodes are reordered or lost. The test verifies that each
// session has exactly one connection after all retries have been delivered.
func TestOneHomeAgainstModel(t *testing.T) {
	r := testkit.Random(t)
	names := []string{"a", "b", "c", "d"}
	for round := range 15 {
		m, all := nodes(t, names...)
		tokens, conns := map[string][]string{}, map[string][]*client{}
		for i := range 3 {
			c := all["a"].dial(fmt.Sprint("u", i))
			user := fmt.Sprint("u", i)
			tokens[user], conns[user] = []string{c.connected().ResumeToken}, []*client{c}
		}
		for range 60 {
			homeStep(r, m, all, names, tokens, conns)
		}
		// Avoid Tick, which would cause pong timeouts.
		for later := time.Duration(0); m.owing(all); later += takeoverRetryInterval {
			for len(m.waiting) > 0 {
				m.deliver(all, r.IntN(len(m.waiting)))
			}
			for _, name := range names {
				all[name].system.resendTakeovers(all[name].clock.Now().Add(later))
			}
		}
		for user, list := range conns {
			up := 0
			for _, c := range list {
				if !c.conn.stopped.Load() {
					up++
				}
			}
			if up != 1 {
				t.Fatalf("round %d: %d connections for the session of %s, want 1", round, up, user)
			}
		}
		for _, w := range all {
			w.close()
		}
	}
}

func homeStep(
	r *rand.Rand,
	m *mesh,
	all map[string]*world,
	names []string,
	tokens map[string][]string,
	conns map[string][]*client,
) {
	switch chance := r.IntN(6); {
	case len(m.waiting) == 0 || chance < 2:
	case chance == 2:
		m.lose(r.IntN(len(m.waiting)))
		return
	default:
		m.deliver(all, r.IntN(len(m.waiting)))
		return
	}
	user := fmt.Sprint("u", r.IntN(3))
	w := all[names[r.IntN(len(names))]]
	c := w.attach(codec.JSON)
	c.say(connectMessage(1, user, tokens[user][r.IntN(len(tokens[user]))]))
	tokens[user] = append(tokens[user], c.connected().ResumeToken)
	conns[user] = append(conns[user], c)
}
