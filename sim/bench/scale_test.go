package bench

import (
	"strings"
	"testing"

	clientv1 "hawser/proto/client/v1"
	"hawser/proto/codec"
	"hawser/sim/testbed/ledger"
)

// TestAudit verifies that the ledger notices a server's faults, and accepts the overlap of a move. In a
// script, "1" is a publication on the first connection, and "b1" is a publication on the second.
func TestAudit(t *testing.T) {
	for script, want := range map[string]ledger.Deliveries{
		"1 2 3":            {Received: 3},
		"1 3":              {Received: 2, Lost: 1},
		"1 2 2 3":          {Received: 4, Repeated: 1},
		"1 move 2 b2 b3":   {Received: 3},
		"1 cut b2 b3":      {Received: 3},
		"1 cut b1 b2 b3":   {Received: 4, Repeated: 1},
		"1 cut b3":         {Received: 2, Lost: 1},
		"1 2 cut-with-gap": {Received: 2},
	} {
		t.Run(script, func(t *testing.T) {
			r, a := newAudited(t)
			first := r.dialed(1, "127.0.0.1:1")
			r.acceptAudited(first, a, 0, false)
			r.finishSubscribing(first, a)
			feed := a.personal.Feed()
			for range 3 {
				feed.Begin()
				feed.Confirm("")
			}
			var second *peer
			for _, word := range strings.Fields(script) {
				switch word {
				case "move":
					r.says(first, moveTo(""))
					second = r.dialed(2, "127.0.0.1:2")
					r.acceptAudited(second, a, 1, true)
				case "cut", "cut-with-gap":
					r.fails(first, errAttempt)
					second = r.dialed(2, "127.0.0.1:2")
					r.acceptAudited(second, a, map[string]uint64{"cut": 1, "cut-with-gap": 3}[word], word == "cut")
					r.finishSubscribing(second, a)
				default:
					on, n := first, uint64(word[len(word)-1]-'0')
					if word[0] == 'b' {
						on = second
					}
					publication := &clientv1.Publication{Channel: "c", Seq: n, Data: feed.Payload(n)}
					r.says(on, &clientv1.ServerMessage{
						Body: &clientv1.ServerMessage_Publication{Publication: publication},
					})
				}
			}
			a.population.ledger.Checkpoint(func(*ledger.Feed) bool { return true }).Close()
			violations, _ := a.population.ledger.Violations()
			if got := a.personal.Deliveries(); got != want || uint64(len(violations)) != want.Lost+want.Repeated {
				t.Errorf("got %+v and the violations %v, want %+v", got, violations, want)
			}
		})
	}
}

// newAudited returns a fixture whose client has an audit.
func newAudited(t *testing.T) (*roaming, *audit) {
	r := newRoaming(t)
	p := &population{
		plan:    populationPlan{Clients: 1, RoomSize: 1},
		secret:  strings.Repeat("s", 32),
		clients: r.all,
		traffic: new(scaleTraffic),
	}
	p.openAccounts()
	return r, r.all.all[0].audit
}

// acceptAudited simulates the server's responses up to the subscription to the personal channel.
func (r *roaming) acceptAudited(p *peer, a *audit, seq uint64, recovered bool) {
	personal := &clientv1.Subscribed{
		Channel:   a.personal.Feed().Name,
		Position:  &clientv1.Position{Incarnation: "i", Seq: seq},
		Recovered: recovered,
	}
	r.loop.mu.Lock()
	defer r.loop.mu.Unlock()
	r.loop.handleOpened(p)
	r.loop.handleData(p, []byte(upgraded))
	r.loop.handleData(p, messages(codec.Proto, &clientv1.ServerMessage{
		Id:   2,
		Body: &clientv1.ServerMessage_Subscribed{Subscribed: personal},
	}))
}

// finishSubscribing confirms the subscription to the room.
func (r *roaming) finishSubscribing(p *peer, a *audit) {
	room := &clientv1.Subscribed{Channel: a.room.Feed().Name}
	r.says(p, &clientv1.ServerMessage{Id: 2, Body: &clientv1.ServerMessage_Subscribed{Subscribed: room}})
	r.used(p)
}
