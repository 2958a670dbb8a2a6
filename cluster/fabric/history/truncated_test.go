package history

import (
	"sync/atomic"
	"testing"
	"time"

	"hawser/cluster/fabric/streams"
	"hawser/proto/support/channelrule"
)

// TestSeemsExpired tests the estimate for a stream that retains messages for 24 hours, either
// because of its age limit or because it is full.
func TestSeemsExpired(t *testing.T) {
	const day = 24 * time.Hour
	every := func(from, to, pause time.Duration) (ages []time.Duration) {
		for age := from; age >= to; age -= pause {
			ages = append(ages, age)
		}
		return ages
	}
	now := time.Unix(1766000000, 0)
	for _, c := range []struct {
		name      string
		streamAge time.Duration
		ages      []time.Duration // of the retained messages, oldest first
		want      bool
	}{
		{"a new channel", 30 * day, every(time.Minute, 0, time.Second), false},
		{"a short conversation from yesterday", 30 * day, every(23*time.Hour, 22*time.Hour, time.Minute), false},
		{"a steady channel that began 20 hours ago", 30 * day, every(20*time.Hour, 0, 10*time.Minute), false},
		{"a steady channel that reaches the age limit", 30 * day, every(day-50*time.Minute, 0, time.Hour), true},
		{"a chat whose evening expired during the night", 30 * day, append(every(16*time.Hour, 15*time.Hour, time.Minute), every(9*time.Hour, 8*time.Hour, time.Minute)...), true},
		{"the last message of a burst that is expiring", 30 * day, []time.Duration{day - time.Second}, true},
		{"a single older message", 30 * day, []time.Duration{12 * time.Hour}, false},
		{"a stream that is younger than the limit", day - time.Minute, every(day-2*time.Minute, 0, time.Hour), false},
	} {
		p := &page{reader: &Reader{Now: func() time.Time { return now }}, stream: &Stream{rule: new(atomic.Pointer[rule]), created: now.Add(-c.streamAge)}}
		p.stream.rule.Store(&rule{Class: Class{Rule: channelrule.Rule{HistoryAge: day}}})
		for _, age := range c.ages {
			p.end.Time = now.Add(-age).Format(time.RFC3339Nano)
			p.messages = append(p.messages, streams.Message{Time: p.end.Time})
		}
		p.beginning = beginningOf(streams.Response{Messages: p.messages})
		if got := p.seemsExpired(); got != c.want {
			t.Errorf("%s: got %v, want %v", c.name, got, c.want)
		}
		p.stream.info.FirstTime, p.stream.info.LastTime = now.Add(-day), now
		if got := p.seemsDisplaced(); c.streamAge > day && got != c.want {
			t.Errorf("%s, in a full stream: got %v, want %v", c.name, got, c.want)
		}
	}
}
