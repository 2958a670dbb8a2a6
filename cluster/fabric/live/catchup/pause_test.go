package catchup

import (
	"testing"
	"time"
)

// upgrade replaces the lane's process. during runs while there is none, and restoring before it resumes.
func (w *world) upgrade(during, restoring func()) {
	ages := make(map[string]time.Duration)
	for subject := range w.subscribed {
		ages[subject] = w.Age(subject)
	}
	progress := w.tracker.Export(func(time.Duration) map[string]time.Duration { return ages }, w.now)
	w.isDown = true
	during()
	w.isDown = false
	cfg := w.tracker.cfg
	cfg.Process, cfg.Start = "receiver-2", w.now
	w.tracker = NewTracker(cfg, w, 0, 64)
	w.tracker.Import(progress)
	restoring()
	w.now = w.now.Add(time.Millisecond)
	w.tracker.Resume(w.now)
}

func TestPauseIsRepaired(t *testing.T) {
	w := newWorld(t)
	w.subscribe(news)
	w.send(news, chat)
	w.flush()
	w.subscribe(chat) // its first message is newer than the lane's settled position
	w.upgrade(func() { w.send(news, chat, otherTenant) }, func() {
		w.subscribe(news, chat)
		w.send(news)
		w.wait(1)
		w.expect(news, 1)
	})
	if w.tracker.HasCaughtUp() {
		t.Error("the lane has caught up without a response")
	}
	w.flush()
	w.expect(news, 1, 2, 3)
	w.expect(chat, 2)
	w.expectLost()
	if !w.tracker.HasCaughtUp() {
		t.Error("the lane has not caught up")
	}
}

func TestPauseAwaitsOnlyRunningSenders(t *testing.T) {
	for name, c := range map[string]struct {
		before    func(*world)
		isAwaited bool
	}{
		"running": {func(*world) {}, true},
		"left":    {func(w *world) { w.sender.Leave(); w.flush() }, false},
		"silent":  {func(w *world) { w.isMuted = true; w.wait(awaitedMarks + 1) }, false},
	} {
		w := newWorld(t)
		c.before(w)
		w.isMuted = true
		w.upgrade(func() {}, func() {})
		w.flush()
		if w.tracker.HasCaughtUp() == c.isAwaited {
			t.Errorf("%s: got caught up %v", name, c.isAwaited)
		}
	}
}
