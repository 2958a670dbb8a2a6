package ordered

import (
	"testing"

	"hawser/cluster/fabric/streams"
)

func TestChainJudges(t *testing.T) {
	const early, at, late = "2026-01-01T00:00:00Z", "2026-01-01T00:00:00.000000001Z", "2026-01-01T00:00:00.5Z"
	known := chain{last: 10, lastTime: at, through: 20}
	empty := chain{through: 20}
	for name, c := range map[string]struct {
		chain chain
		p     streams.Message
		want  action
	}{
		"the next one":                      {known, streams.Message{Seq: 21, Prev: 10}, actionDeliver},
		"known, at the end":                 {known, streams.Message{Seq: 10, Prev: 8, Time: at}, actionDrop},
		"known, before":                     {known, streams.Message{Seq: 5, Prev: 4, Time: early}, actionDrop},
		"number given out twice":            {known, streams.Message{Seq: 5, Prev: 4, Time: late}, actionVerify},
		"the last one given out twice":      {known, streams.Message{Seq: 10, Prev: 8, Time: late}, actionVerify},
		"time that cannot be read":          {known, streams.Message{Seq: 5, Prev: 4, Time: "soon"}, actionDrop},
		"where there was nothing":           {known, streams.Message{Seq: 15, Prev: 10}, actionVerify},
		"one is missing":                    {known, streams.Message{Seq: 30, Prev: 25}, actionRepair},
		"all before were removed":           {known, streams.Message{Seq: 30}, actionRepair},
		"first of an empty channel":         {empty, streams.Message{Seq: 21}, actionDeliver},
		"first, after other messages":       {empty, streams.Message{Seq: 22}, actionProve},
		"second of an empty channel":        {empty, streams.Message{Seq: 22, Prev: 21}, actionRepair},
		"older than an empty channel's end": {empty, streams.Message{Seq: 20}, actionVerify},
		"first of a stream":                 {chain{}, streams.Message{Seq: 1}, actionDeliver},
	} {
		if got := c.chain.classify(&c.p); got != c.want {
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
