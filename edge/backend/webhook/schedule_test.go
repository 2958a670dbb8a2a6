package webhook

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"
)

// simulation drives a queue with a simulated clock and receiver.
type simulation struct {
	*queue
	now     time.Time
	respond func(e *event) (*failure, time.Duration) // a batch gets the response of its first failing event
	// Like the real sender, the simulation sleeps until then unless the queue changes.
	wakeAt    time.Time
	inFlight  []flight
	requests  int
	queued    map[string]time.Time     // keyed by lane
	delivered map[string]time.Duration // how long each lane waited
}

type flight struct {
	*request
	failure *failure
	ends    time.Time
}

const (
	simulationStep   = 50 * time.Millisecond
	simulatedTimeout = 15 * time.Second
)

func newSimulation(batch int, respond func(*event) (*failure, time.Duration)) *simulation {
	return &simulation{queue: newQueue(DefaultConcurrency, batch), now: time.Unix(1e9, 0), respond: respond,
		queued: make(map[string]time.Time), delivered: make(map[string]time.Duration)}
}

func (s *simulation) open(tenant, user, session string) {
	s.queued[session], s.wakeAt = s.now, s.now
	s.push(&event{origin: origin{tenant, user, session}, at: position{s.pushed + 1, 0}, time: s.now}, s.now)
}

func (s *simulation) run(t *testing.T, d time.Duration) {
	for end := s.now.Add(d); s.now.Before(end); s.now = s.now.Add(simulationStep) {
		s.inFlight = slices.DeleteFunc(s.inFlight, func(f flight) bool {
			switch {
			case s.now.Before(f.ends):
				return false
			case f.failure != nil:
				s.recordFailure(f.request, f.failure, s.now)
			default:
				s.recordSuccess(f.request, s.now)
				for _, e := range f.events {
					s.delivered[e.lane] = s.now.Sub(s.queued[e.lane])
				}
			}
			s.wakeAt = s.now
			return true
		})
		if !s.now.Before(s.wakeAt) {
			s.wakeAt = s.now.Add(s.startReady(s.now, func(r *request) { s.start(t, r) }))
		}
	}
}

func (s *simulation) start(t *testing.T, r *request) {
	f := flight{r, nil, s.now}
	for _, e := range r.events {
		if failure, takes := s.respond(e); failure != nil && f.failure == nil {
			f.failure, f.ends = failure, s.now.Add(takes)
		}
	}
	s.requests++
	s.inFlight = append(s.inFlight, f)
	if len(s.inFlight) > s.concurrency {
		t.Fatalf("%d requests are in flight", len(s.inFlight))
	}
}

var faults = map[string]struct {
	failure
	takes time.Duration
}{
	"500":     {failure{err: errors.New("status 500")}, 0},
	"503":     {failure{err: errors.New("status 503"), unavailable: true}, 0},
	"timeout": {failure{err: errors.New("timeout")}, simulatedTimeout},
}

// TestFailuresAreIsolated verifies that failing sessions delay unrelated events by no more
// than the probe pause for a new event. The failing sessions belong to one user, to the
// anonymous clients or to one tenant, and their number does not matter.
func TestFailuresAreIsolated(t *testing.T) {
	for who, bad := range map[string]func(i int) (tenant, user string){
		"one user":          func(int) (string, string) { return "demo", "deleted" },
		"anonymous clients": func(int) (string, string) { return "demo", "" },
		"one tenant":        func(i int) (string, string) { return "acme", fmt.Sprint("user", i) },
	} {
		for name, fault := range faults {
			for _, batch := range []int{1, 20} {
				t.Run(fmt.Sprintf("%s, %s, batch %d", who, name, batch), func(t *testing.T) {
					s := newSimulation(batch, func(e *event) (*failure, time.Duration) {
						if strings.HasPrefix(e.lane, "bad") {
							return &fault.failure, fault.takes
						}
						return nil, 0
					})
					for i := range 900 { // a burst of 300, then two per second
						tenant, user := bad(i)
						s.open(tenant, user, fmt.Sprint("bad", i))
						if i < 300 {
							continue
						}
						s.run(t, 500*time.Millisecond)
						if i%60 == 0 {
							s.open("demo", fmt.Sprint("good", i), fmt.Sprint("good", i))
						}
					}
					limit := 2 * simulationStep
					if fault.unavailable {
						limit += probeNew // the first 503 pauses the whole receiver
					}
					for lane, waited := range s.delivered {
						if waited > limit {
							t.Errorf("%s waited for %v", lane, waited)
						}
					}
					if len(s.delivered) != 10 || s.down != nil || s.failingError() == nil {
						t.Errorf("%d of 10 events were delivered; down: %v; failing: %v",
							len(s.delivered), s.down, s.failingError())
					}
				})
			}
		}
	}
}

// TestNewEventIsTheNextProbe verifies that a new session's first event is sent promptly
// even after a long period in which all sessions failed. The new session may belong to a
// failing user or to another user.
func TestNewEventIsTheNextProbe(t *testing.T) {
	for _, users := range [][]string{{""}, {"ann"}, {"a", "b", "c", "d", "e"}} {
		for name, fault := range faults {
			s := newSimulation(1, func(e *event) (*failure, time.Duration) {
				if e.lane != "good" {
					return &fault.failure, fault.takes
				}
				return nil, 0
			})
			for i := range 20 {
				s.open("demo", users[i%len(users)], fmt.Sprint(i))
				s.run(t, time.Second)
			}
			s.run(t, 10*time.Minute)
			user := users[0]
			if len(users) > 1 {
				user = "ann"
			}
			s.open("demo", user, "good")
			s.run(t, probeNew+2*simulationStep)
			if len(s.delivered) != 1 {
				t.Errorf("%s for %q: the new event was not delivered", name, users)
			}
		}
	}
}

// TestRetryAfter verifies that Retry-After pauses all requests, unless the receiver is
// known to accept the events of other users.
func TestRetryAfter(t *testing.T) {
	s := newSimulation(1, func(e *event) (*failure, time.Duration) {
		if e.user == "limited" {
			return &failure{err: errors.New("status 429"), unavailable: true, wait: time.Minute}, 0
		}
		return nil, 0
	})
	s.open("demo", "limited", "limited")
	s.run(t, time.Second)
	s.open("demo", "ann", "first")
	s.run(t, 70*time.Second)
	s.open("demo", "ann", "second")
	s.run(t, time.Second)
	first, second := s.delivered["first"], s.delivered["second"]
	if first < 59*time.Second || second == 0 || s.requests != 4 {
		t.Errorf("the events waited for %v and %v, with %d requests in all", first, second, s.requests)
	}
}
