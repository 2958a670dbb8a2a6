package model

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"time"

	"hawser/sim/clients"
	"hawser/sim/event"
	"hawser/sim/scenario"
)

// app is a backend application that publishes directly to NATS. If a channel has history,
// the app retries each publication with the same ID until JetStream acknowledges it. Later
// publications wait in a queue.
type app struct {
	w        *world
	name     string // for example "a0"
	cfg      scenario.App
	host     *host
	up       *pipe // connection to NATS
	life     *life
	rng      *rand.Rand
	channels []clients.Target
	number   int
	current  *publication // publication awaiting acknowledgment, or nil
	queue    []publication
	ended    bool
}

type publication struct {
	clients.Target
	id   string
	data []byte
}

// appQueue is the capacity of an application's publication queue. The application stops
// publishing while the queue is full.
const appQueue = 64

func (w *world) newApp(i int) *app {
	a := &app{w: w, name: fmt.Sprintf("a%d", i), cfg: w.scenario.Apps[i], life: new(life), rng: w.random(2<<32 + uint64(i))}
	a.host = w.network.host(a.name)
	a.up = w.network.pipe(a.host, w.bus.host, w.bus.life)
	a.channels = clients.Targets(w.scenario, a.cfg)
	w.apps = append(w.apps, a)
	return a
}

// run schedules publications at the application's configured rate.
func (a *app) run() {
	if len(a.channels) == 0 || a.cfg.Rate <= 0 {
		return
	}
	a.w.scheduleAfter(time.Duration(a.rng.ExpFloat64()/a.cfg.Rate*float64(time.Second)), a.life, func() {
		if a.ended {
			return
		}
		a.run()
		if len(a.queue) < appQueue {
			a.send()
		}
	})
}

func (a *app) send() {
	p := publication{Target: a.channels[a.rng.IntN(len(a.channels))], id: fmt.Sprintf("%s-%d", a.name, a.number)}
	a.number++
	p.data = []byte(p.id)
	if pad := a.cfg.Size - len(p.data); pad > 1 {
		p.data = append(p.data, " "+strings.Repeat("x", pad-1)...)
	}
	a.queue = append(a.queue, p)
	a.sendQueued()
}

func (a *app) emit(p *publication, e event.Event) {
	e.Client, e.Channel, e.ID = a.name, p.FullName(), p.id
	a.w.emit(e)
}

// sendQueued sends queued publications until it has to wait for an acknowledgment.
func (a *app) sendQueued() {
	for a.current == nil && len(a.queue) > 0 {
		p := a.queue[0]
		a.queue = a.queue[1:]
		a.emit(&p, event.Event{Kind: event.Published})
		if p.History {
			a.current = &p
			a.store(&p)
			continue
		}
		a.sendToNATS(func() { a.w.bus.handleMessage(a.w.subjectOf("fire", p.Tenant, p.Channel), "", p.data, nil) })
	}
}

// sendToNATS runs the given function on the simulated NATS server if the server is
// reachable.
func (a *app) sendToNATS(do func()) {
	b := a.w.bus
	if b.isUp() && a.w.network.canReach(a.host, b.host) {
		a.up.to = b.life
		a.up.send(do)
	}
}

// store keeps resending a publication until JetStream acknowledges it or the application
// stops.
func (a *app) store(p *publication) {
	const patience = 2 * time.Second
	answered := false
	a.sendToNATS(func() {
		a.w.bus.handleMessage(a.w.subjectOf("pub", p.Tenant, p.Channel), p.id, p.data, func(s *stream, seq uint64) {
			of := s.epoch()
			a.w.scheduleAfter(a.w.network.delay(a.w.network.path(a.w.bus.host, a.host)), a.life, func() {
				if answered || a.ended {
					return
				}
				answered = true
				a.emit(p, event.Event{Kind: event.Acked, Epoch: of, Seq: seq})
				a.current = nil
				a.sendQueued()
			})
		})
	})
	a.w.scheduleAfter(patience, a.life, func() {
		if !answered && !a.ended {
			answered = true
			a.store(p)
		}
	})
}

// end stops the application and reports the outcome of its pending publication as unknown.
func (a *app) end() {
	a.ended = true
	if a.current != nil {
		a.emit(a.current, event.Event{Kind: event.Unknown, Text: "closed"})
	}
}
