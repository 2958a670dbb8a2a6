package check

import (
	"fmt"
	"testing"
	"time"

	"hawser/sim/event"
	"hawser/sim/scenario"
)

// BenchmarkTake measures the cost of passing one event to all checkers, with 300 clients on
// 20 channels.
func BenchmarkTake(b *testing.B) {
	const clients, channels = 300, 20
	set := All(&scenario.Scenario{Name: "busy"})
	step, now := uint64(0), time.Duration(0)
	add := func(e event.Event) {
		step++
		e.At, e.Step = now, step
		set.Observe(&e)
	}
	var names, rooms []string
	for c := range clients {
		names = append(names, fmt.Sprint("c", c))
	}
	for r := range channels {
		rooms = append(rooms, fmt.Sprint("acme/room", r))
	}
	for c, name := range names {
		add(event.Event{Kind: event.Connected, Client: name, Node: "n1", Session: name})
		add(event.Event{Kind: event.Subscribed, Client: name, Channel: rooms[c%channels], OK: true, Epoch: "x"})
	}
	b.ReportAllocs()
	for n := uint64(1); b.Loop(); n++ { // each publication is delivered to 15 clients
		now += 10 * time.Millisecond
		id, room := fmt.Sprint("p", n), rooms[n%channels]
		add(event.Event{Kind: event.Published, Client: "a0", Channel: room, ID: id})
		add(event.Event{Kind: event.Acked, Client: "a0", Channel: room, ID: id, Epoch: "x", Seq: n})
		for c := int(n % channels); c < clients; c += channels {
			add(event.Event{Kind: event.Delivered, Client: names[c], Channel: room, ID: id, Epoch: "x", Seq: n})
		}
	}
	b.ReportMetric(float64(b.Elapsed().Nanoseconds())/float64(step), "ns/event")
	if set.Broken() {
		b.Error("a good log breaks an invariant")
	}
}
