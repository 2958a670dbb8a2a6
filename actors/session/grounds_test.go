package session

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"hawser/proto/support/channelrule"
	"hawser/tests/testkit"
)

// groundsWalk changes a session's credentials at random, and delivers the results in any order.
type groundsWalk struct {
	story
	random   *rand.Rand
	results  []func() Event
	reviewAt time.Time // zero if no review is scheduled
}

func TestSubscriptionsNeverOutliveTheirGrounds(t *testing.T) {
	random := testkit.Random(t)
	for range 200 {
		w := &groundsWalk{random: random}
		w.story = story{t: t, config: DefaultConfig(), now: time.Unix(1_800_000_000, 0), withdrawn: withdrawnAt{}}
		w.config.Node, w.config.RateMessages = "n1", 0
		w.rules = []Rule{{Pattern: "a", Subscribe: ByToken}, {Pattern: "b", Subscribe: ByToken}, {Pattern: "c", Subscribe: ByApp}}
		for _, line := range []string{"connect#1 token=t", "verified#1 user=ann subscribe=a channels=b hook=yes", "opened#1 s"} {
			w.apply(w.step(line))
		}
		for range 100 {
			w.takeStep()
			w.check()
		}
	}
}

func (w *groundsWalk) pick(choices ...string) string { return choices[w.random.IntN(len(choices))] }

func (w *groundsWalk) takeStep() {
	channel := w.pick("a", "b", "c")
	if len(w.results) > 0 && w.random.IntN(2) == 0 {
		i := w.random.IntN(len(w.results))
		result := w.results[i]
		w.results = slices.Delete(w.results, i, i+1)
		w.apply(w.session.Step(result(), nil))
		return
	}
	w.apply(w.step(w.pick(
		"subscribe#2 "+channel+w.pick("", " token=t", " grant=g"),
		"refresh#3 "+channel+" token=t",
		fmt.Sprintf("verified-refresh#4 user=ann hook=yes subscribe=%s channels=%s", w.pick("", "a", "a,b"), w.pick("", "b")),
		w.pick("unsubscribe#5 ", "admit#1 ", "admit#0 ", "dismiss#1 ")+channel,
		"wait 20s",
	)))
	if !w.reviewAt.IsZero() && !w.reviewAt.After(w.now) {
		w.reviewAt = time.Time{}
		w.apply(w.step("review-due"))
	}
}

// decide answers as the node does. Tokens live for a minute.
func (w *groundsWalk) decide(token, grant string) Decided {
	d := Decided{ByToken: token != "", ByGrant: grant != "", ByHook: token+grant == ""}
	if d.ByToken {
		d.Expires = w.now.Add(time.Minute)
	}
	if w.random.IntN(4) == 0 {
		d.Err = statusError(403 + 100*w.random.IntN(2))
	}
	return d
}

func (w *groundsWalk) apply(effects []Effect) {
	later := func(result func() Event) { w.results = append(w.results, result) }
	for _, effect := range effects {
		switch e := effect.(type) {
		case Acquire:
			later(func() Event { return Acquired{Channel: e.Channel, Attempt: e.Attempt} })
		case RequestDecision:
			later(func() Event {
				d := w.decide(e.Token, e.Grant)
				d.Ticket = e.Ticket
				return d
			})
		case VerifyGrounds:
			later(func() Event { return GroundsVerified{Request: e, Decided: w.decide(e.Token, e.Grant), Now: w.now} })
		case AskHookAgain:
			later(func() Event { return HookAnswered{Request: e, Err: w.decide("", "").Err} })
		case ScheduleReview:
			if w.reviewAt.IsZero() || e.At.Before(w.reviewAt) {
				w.reviewAt = e.At
			}
		}
	}
}

func (w *groundsWalk) check() {
	s := w.session
	for i := range s.subs {
		sub := &s.subs[i]
		rule, _ := channelrule.Find(w.rules, "", sub.channel)
		if sub.grounds == 0 && !s.maySubscribe(rule, sub.channel) {
			w.t.Fatalf("nothing grants %+v", sub)
		}
		ends := s.tokenExpiry(sub)
		isWatched := ends.After(w.now) && !w.reviewAt.IsZero() && !w.reviewAt.After(ends)
		if sub.grounds&byToken != 0 && !isWatched {
			w.t.Fatalf("at %v, %+v has a token until %v, and the next review is at %v", w.now, sub, ends, w.reviewAt)
		}
	}
	if s.claims == nil {
		return
	}
	for p := s.claims.permits; p != nil; p = p.next {
		if s.findSubscription(p.channel) < 0 {
			w.t.Fatalf("%+v has no subscription", p)
		}
	}
}
