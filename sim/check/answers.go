package check

import (
	"fmt"
	"strings"
	"time"

	"hawser/sim/event"
)

// An answer is what a backend has sent to one key.
type answer struct {
	text     string
	complete bool     // the backend has sent the end
	stored   int      // length of the text that has been confirmed
	at       position // where that length was confirmed
}

// answers checks invariant I20: a streamed answer grows only by its own text.
type answers struct {
	*runState
	*verdict
	sent    map[string]map[string]*answer // by channel and key, until the backend deletes the key
	pending map[channelKey]*answer        // by channel and the ID of the append in progress
}

func newAnswers(s *runState, v *verdict) Checker {
	return &answers{s, v, map[string]map[string]*answer{}, map[channelKey]*answer{}}
}

func (c *answers) Observe(e *event.Event) {
	switch e.Kind {
	case event.UpdateSent:
		if u := event.Decode[event.Update](e.Text); strings.HasPrefix(u.Key, event.AnswerPrefix) {
			c.recordAppend(e, u)
		}
	case event.UpdateConfirmed, event.UpdateFailed:
		if a := c.pending[channelKey{e.Channel, e.ID}]; a != nil && e.Kind == event.UpdateConfirmed {
			a.stored, a.at = len(a.text), position{e.Epoch, e.Seq}
		}
		delete(c.pending, channelKey{e.Channel, e.ID})
	}
	if v := c.copies.view; v != nil && (!c.copies.known || e.Kind == event.KeysStored) {
		for _, key := range sortedKeys(c.sent[v.channel]) {
			c.checkAnswer(v, key, c.sent[v.channel][key])
		}
	}
}

// recordAppend relies on a backend sending one append per answer at a time.
func (c *answers) recordAppend(e *event.Event, u event.Update) {
	if c.sent[e.Channel] == nil {
		c.sent[e.Channel] = map[string]*answer{}
	}
	sent := c.sent[e.Channel]
	for _, key := range u.Deletes {
		delete(sent, key)
	}
	if sent[u.Key] == nil {
		sent[u.Key] = new(answer)
	}
	a := sent[u.Key]
	a.text, a.complete = a.text[:u.Offset]+u.Text, u.Ends
	c.pending[channelKey{e.Channel, e.ID}] = a
}

func (c *answers) checkAnswer(v *view, key string, a *answer) {
	c.countChecks(1)
	now, text := v.keys[key], v.value(key)
	var before *event.Entry
	if c.copies.replaced != nil {
		before = c.copies.replaced.keys[key]
	}
	var problem string
	switch {
	case !strings.HasPrefix(a.text, text):
		problem = fmt.Sprintf("the backend sent %q", a.text)
	case a.at.epoch == v.epoch && a.at.seq <= v.seq && len(text) < a.stored:
		problem = fmt.Sprintf("%d bytes were confirmed at %s", a.stored, a.at)
	case now != nil && now.Status == "done" && (!a.complete || text != a.text):
		problem = "the answer is not complete"
	case before != nil && (now == nil || len(text) < len(before.Value) || before.Status != "streaming" && *now != *before):
		problem = fmt.Sprintf("it was %s at %s", describeEntry(before), c.copies.replaced.position)
	default:
		return
	}
	c.recordViolation("key %q is %s for %s at position %s of %s, but %s", key, describeEntry(now), v.holder, v.position, v.channel, problem)
}

// Finish implements Checker.
func (*answers) Finish(time.Duration) {}
