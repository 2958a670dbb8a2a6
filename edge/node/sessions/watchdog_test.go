package sessions

import (
	"testing"
	"time"
)

func TestAlive(t *testing.T) {
	var a Watchdog
	start := time.Now()
	if err := a.check(start); err != nil {
		t.Errorf("before the first tick: got %v, want alive", err)
	}
	a.recordTick(start)
	if err := a.check(start.Add(maxTickStall)); err != nil {
		t.Errorf("after %v: got %v, want alive", maxTickStall, err)
	}
	if err := a.check(start.Add(maxTickStall + time.Millisecond)); err == nil {
		t.Errorf("after more than %v: want an error", maxTickStall)
	}
	a.disarm()
	if err := a.check(start.Add(time.Hour)); err != nil {
		t.Errorf("after the stop: got %v, want alive", err)
	}
}
