package fabric

import (
	"strings"
	"testing"

	"hawser/cluster/fabric/history"
	"hawser/cluster/fabric/natstest"
	"hawser/cluster/fabric/streams"
	"hawser/proto/names"
	"hawser/proto/support/channelrule"
)

func TestChainJudges(t *testing.T) {
	const early, at, late = "2026-01-01T00:00:00Z", "2026-01-01T00:00:00.000000001Z", "2026-01-01T00:00:00.5Z"
	known := chain{last: 10, lastTime: at, through: 20}
	empty := chain{through: 20}
	for name, c := range map[string]struct {
		chain chain
		p     streams.Message
		fresh bool
		want  action
	}{
		"the next one":                      {known, streams.Message{Seq: 21, Prev: 10}, false, actionDeliver},
		"known, at the end":                 {known, streams.Message{Seq: 10, Prev: 8, Time: at}, true, actionDrop},
		"known, before":                     {known, streams.Message{Seq: 5, Prev: 4, Time: early}, true, actionDrop},
		"number given out twice":            {known, streams.Message{Seq: 5, Prev: 4, Time: late}, true, actionVerify},
		"the last one given out twice":      {known, streams.Message{Seq: 10, Prev: 8, Time: late}, true, actionVerify},
		"time that cannot be read":          {known, streams.Message{Seq: 5, Prev: 4, Time: "soon"}, true, actionDrop},
		"where there was nothing":           {known, streams.Message{Seq: 15, Prev: 10}, true, actionVerify},
		"one is missing":                    {known, streams.Message{Seq: 30, Prev: 25}, true, actionRepair},
		"all before were removed":           {known, streams.Message{Seq: 30}, true, actionRepair},
		"first of an empty channel":         {empty, streams.Message{Seq: 21}, true, actionDeliver},
		"first, but long not compared":      {empty, streams.Message{Seq: 21}, false, actionRepair},
		"second of an empty channel":        {empty, streams.Message{Seq: 22, Prev: 21}, true, actionRepair},
		"older than an empty channel's end": {empty, streams.Message{Seq: 20}, true, actionVerify},
		"first of a stream":                 {chain{}, streams.Message{Seq: 1}, true, actionDeliver},
	} {
		if got := c.chain.classify(&c.p, c.fresh); got != c.want {
			t.Errorf("%s: got %d, want %d", name, got, c.want)
		}
	}
}

func TestHeldQueueIsBounded(t *testing.T) {
	var q heldQueue
	for i := range maxHeldMessages {
		if !q.push(streams.Message{Seq: uint64(i + 1)}) {
			t.Fatalf("message %d does not fit", i+1)
		}
	}
	if q.push(streams.Message{}) {
		t.Error("one too many fits")
	}
	if n := len(q.takeAll()); n != maxHeldMessages || q.bytes != 0 || len(q.list) != 0 {
		t.Errorf("took %d, left %d of %d bytes", n, len(q.list), q.bytes)
	}
	if !q.push(streams.Message{Data: make([]byte, maxHeldBytes)}) || q.push(streams.Message{Data: []byte("x")}) {
		t.Error("the limit of bytes is wrong")
	}
}

func TestOverlap(t *testing.T) {
	for _, c := range []struct {
		a, b string
		want bool
	}{
		{"a", "a", true},
		{"a", "b", false},
		{"a", "a.b", false},
		{"a.>", "a", false},
		{"a.>", "a.b.c", true},
		{">", "x.y", true},
		{"a.*", "*.b", true},
		{"a.*", "b.*", false},
		{"a.*.c", "a.b.>", true},
		{"a.*.c", "a.b", false},
		{"*", "*.*", false},
		{"a.b.>", "a.c.>", false},
		{"*.b.>", "a.>", true},
	} {
		if names.Overlap(c.a, c.b) != c.want || names.Overlap(c.b, c.a) != c.want {
			t.Errorf("%q and %q: want %v", c.a, c.b, c.want)
		}
	}
}

func TestClassesValidate(t *testing.T) {
	good := historyClass("a.>")
	for want, change := range map[string]func(*history.Classes){
		"Classes[0].Pattern": func(cs *history.Classes) { (*cs)[0].Pattern = "a*b" },
		"Classes[0].Name":    func(cs *history.Classes) { (*cs)[0].Name = "a b" },
		"Classes[0].HistoryMessages 0: must be between 1":      func(cs *history.Classes) { (*cs)[0].HistoryMessages = 0 },
		"Classes[0].HistoryAge 1s: must be 0 or at least 2m0s": func(cs *history.Classes) { (*cs)[0].HistoryAge = 1e9 },
		"Classes[0].HistoryBytes 5: must be at least":          func(cs *history.Classes) { (*cs)[0].HistoryBytes = 5 },
		"Classes[0].Replicas 6: must be between 0 and 5":       func(cs *history.Classes) { (*cs)[0].Replicas = 6 },
		`Classes[1] and Classes[2]: patterns "b_c" and "b.c" both produce the stream name`: func(cs *history.Classes) {
			*cs = append(*cs, historyClass("b_c"), historyClass("b.c"))
		},
		"contains 257 entries": func(cs *history.Classes) { *cs = make(history.Classes, 257) },
	} {
		cs := history.Classes{good}
		change(&cs)
		if err := cs.Validate(); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %s", err, want)
		}
	}
	// A class without history may overlap another class.
	fine := history.Classes{{Rule: channelrule.Rule{Pattern: "a.loud.>"}}, good, {Rule: channelrule.Rule{Pattern: ">"}}}
	if err := fine.Validate(); err != nil {
		t.Error(err)
	}
	cfg := testConfig()
	cfg.Classes = history.Classes{good}
	if err := cfg.Validate(); err == nil || !strings.Contains(err.Error(), "JetStream") {
		t.Errorf("got %v, want that streams are off", err)
	}
}

func TestFirstClassDecides(t *testing.T) {
	cfg := storedConfig(t)
	cfg.Classes = append(history.Classes{{Rule: channelrule.Rule{Pattern: "h.loud"}}}, cfg.Classes...)
	got := newRecorder()
	f := openFabric(t, cfg, got)
	eventuallyStored(t, f)
	subscribe(t, f, "acme", "h.loud")
	if err := publish(f, "acme", "h.loud", []byte("hi")); err != nil {
		t.Fatal(err)
	}
	if d := natstest.Take(t, "publication", got.got); d.seq != 0 {
		t.Errorf("got number %d, want none", d.seq)
	}
}
