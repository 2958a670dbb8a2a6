package ledger

import (
	"fmt"
	"strconv"
	"strings"
	"testing"
	"time"

	"hawser/tests/testkit"
)

func TestSequence(t *testing.T) {
	for _, c := range []struct {
		name                 string
		arrived              []uint64
		sent                 uint64
		missing, late, twice int
	}{
		{"all", []uint64{1, 2, 3, 4}, 4, 0, 0, 0},
		{"none", nil, 4, 4, 0, 0},
		{"tail missing", []uint64{1, 2}, 4, 2, 0, 0},
		{"gap", []uint64{1, 4}, 4, 2, 0, 0},
		{"late", []uint64{1, 3, 2, 4}, 4, 0, 1, 0},
		{"twice", []uint64{1, 1, 2, 2, 2}, 2, 0, 0, 3},
		{"late and twice", []uint64{3, 1, 2, 1}, 3, 0, 2, 1},
		{"gap and late", []uint64{6, 4}, 6, 4, 1, 0},
	} {
		var s Sequence
		arrivals := map[Arrival]int{}
		for _, n := range c.arrived {
			arrivals[s.Record(n)]++
		}
		if s.Missing(c.sent) != c.missing || arrivals[Late] != c.late || arrivals[Twice] != c.twice ||
			int(s.Late) != c.late || int(s.Twice) != c.twice {
			t.Errorf("%s: got %d missing and %+v, want %+v", c.name, s.Missing(c.sent), s, c)
		}
	}
}

func TestTotals(t *testing.T) {
	var l Ledger
	f := l.AddFeed(Feed{Name: "acme/news", Class: History})
	a, b := f.Open(Client{Recovers: true}), f.Open(Client{Recovers: true})
	a.Subscribed()
	b.Subscribed()
	f.BeginMany(3)
	f.Confirm("")
	a.Received(f.Payload(1))
	before := l.Deliveries()
	a.Received(f.Payload(1))
	b.Received(f.Payload(1))
	b.Received(f.Payload(3))
	if got, want := l.Deliveries().Since(before), (Deliveries{Received: 3, Lost: 1, Repeated: 1}); got != want {
		t.Errorf("got %+v, want %+v", got, want)
	}
	if a.Undelivered() != 2 || b.Undelivered() != 1 {
		t.Errorf("got %d and %d undelivered publications, want 2 and 1", a.Undelivered(), b.Undelivered())
	}
}

// play records the events of a script for one client, closes a checkpoint, and returns the violated guarantees.
// "p" is a confirmed publication, "try" is an unconfirmed one, and a number is a delivery.
func play(properties Feed, c Client, script string) (violated string, counts Deliveries) {
	var l Ledger
	properties.Name = "acme/news"
	f := l.AddFeed(properties)
	a := f.Open(c)
	var endException func()
	events := map[string]func(){
		"p":        func() { f.Begin(); f.Confirm("n1") },
		"try":      func() { f.Begin() },
		"next":     func() { f.GiveUp(); f.Confirm("n1") },
		"sub":      a.Subscribed,
		"end":      a.Interrupted,
		"gap":      a.Gap,
		"move":     a.Moved,
		"exempt":   a.Exempt,
		"revoked":  a.Revoked,
		"degraded": func() { a.Degraded(true) },
		"healthy":  func() { a.Degraded(false) },
		"wait":     func() { <-time.After(NoticeWithin) },
		"hold":     func() { <-time.After(11 * time.Second) },
		"foreign":  func() { a.Received([]byte(`{"feed":"globex/news","n":1}`)) },
		"forged":   func() { a.CheckOrigin(false) },
		"rewind":   func() { endException = l.Except(Exception{Rewind: true}) },
		"mended":   func() { endException() },
		"fault": func() {
			endException = l.Except(Exception{
				Loss: func(c Client, _ *Feed, _ string) bool { return !c.Warned },
				Gap:  func(*Feed) bool { return true },
			})
		},
	}
	for _, word := range strings.Fields(script) {
		<-time.After(time.Millisecond)
		if keys, isState := strings.CutPrefix(word, "map:"); isState {
			entries := map[string]string{}
			for _, key := range keys {
				entries[string(key)] = string(f.Payload(uint64(key - '0')))
			}
			a.ReceivedState("position "+keys[len(keys)-1:], entries)
		} else if n, err := strconv.ParseUint(word, 10, 64); err == nil {
			a.Received(f.Payload(n))
		} else {
			events[word]()
		}
	}
	checkpoint := l.Checkpoint(func(*Feed) bool { return true })
	checkpoint.Close()
	violations, _ := l.Violations()
	for _, v := range violations {
		violated = strings.TrimSpace(violated + " " + v.Guarantee)
	}
	return violated, a.Deliveries()
}

func TestGuarantees(t *testing.T) {
	history, retained, fire, state := Feed{}, Feed{Retained: 3}, Feed{Class: Fire}, Feed{Class: State}
	keyless := Feed{Keyless: true, Retained: 3}
	native, pusher, intruder := Client{Recovers: true, Warned: true}, Client{}, Client{Forbidden: Authorization}
	for _, c := range []struct {
		feed         Feed
		client       Client
		script, want string
	}{
		{history, native, "sub p 1 end p p sub 2 3", ""},
		{history, native, "p p sub p 3", ""},
		{history, native, "sub p p 2", "P1"},
		{history, native, "sub p 1 end p p sub 3", "P1"},
		{history, native, "sub p 1 1", "P1"},
		{history, native, "sub p 1 p", "P1"},
		{history, native, "sub 1", "P1"},
		{history, native, "sub p p gap p 3", ""},
		{history, native, "sub p gap p p 3", "P1"},
		{history, pusher, "sub p 1 end p sub p 3", ""},
		{history, pusher, "sub p 1 end sub p p 3", "P1"},
		{retained, native, "sub end p gap sub", Recovery},
		{retained, native, "sub end p p p gap sub", ""},
		{retained, native, "sub end fault p mended gap sub", ""},
		{retained, native, "fault mended sub end p gap sub", Recovery},
		{keyless, native, "sub p 1 try try p 4", ""},
		{keyless, native, "sub try 1 p 2 try", ""},
		{keyless, native, "sub try p 2 1 p 3", ""},
		{keyless, native, "sub try p 2 1 1", "P1"},
		{keyless, native, "sub try 1 p 2 1", "P1"},
		{keyless, native, "sub p 1 1", "P1"},
		{keyless, native, "sub try p try p 4", "P1"},
		{keyless, native, "sub p try 2", "P1"},
		{keyless, native, "sub try p", "P1"},
		{keyless, native, "sub p p 2 1", "P1 P1"},
		{keyless, native, "sub try p 2 end p p gap sub", ""},
		{keyless, native, "sub try 1 p 2 end p p gap sub", Recovery},
		{keyless, pusher, "sub try p p 2 3 1 rewind end sub 3 1", ""},
		{fire, native, "p sub p p 3 2", ""},
		{fire, native, "sub p", "P15"},
		{fire, native, "sub try p 2", ""},
		{fire, native, "sub p degraded p healthy", ""},
		{fire, native, "sub degraded healthy p", "P15"},
		{fire, native, "sub p wait degraded", "P15"},
		{fire, native, "sub p end p sub", ""},
		{fire, native, "sub p 1 1", "P15"},
		{fire, native, "sub p p 1 1 gap move", ""},
		{fire, native, "sub p p 1 move", "P15"},
		{fire, native, "sub p 1 move hold 1", "P15"},
		{fire, native, "sub p 1 gap move hold 1", ""},
		{fire, native, "sub try 1 gap move hold 1", ""},
		{fire, native, "sub p 1 gap move hold 1 1", "P15"},
		{fire, native, "sub gap move p 1 hold 1", "P15"},
		{fire, native, "sub p 1 hold gap move hold 1", "P15"},
		{fire, native, "sub p 1 hold 1", "P15"},
		{fire, native, "sub fault p 1 gap move wait 1 mended", "P15"},
		{fire, native, "sub fault p 1 1 mended", "P15"},
		{fire, native, "sub fault p mended", "P15"},
		{fire, pusher, "sub fault p mended", ""},
		{fire, pusher, "sub fault mended p", "P15"},
		{fire, native, "sub foreign", "P13"},
		{fire, intruder, "p", ""},
		{fire, intruder, "p 1", Authorization},
		{history, native, "sub exempt p revoked 1 p", ""},
		{history, native, "sub exempt revoked p 1", Revocation},
		{Feed{FromClient: true}, pusher, "sub forged", Origin},
		{state, native, "sub p p map:12", ""},
		{state, native, "sub p p map:1", "P14"},
		{state, native, "sub p p map:2", "P14"},
	} {
		t.Run(fmt.Sprint(c.feed.Class, " ", c.script), func(t *testing.T) {
			testkit.Bubble(t, func(t *testing.T) {
				if got, _ := play(c.feed, c.client, c.script); got != c.want {
					t.Errorf("got the violations %q, want %q", got, c.want)
				}
			})
		})
	}
}

func TestDeliveries(t *testing.T) {
	for script, want := range map[string]Deliveries{
		"sub p 1 p 2 end sub p 3":   {Received: 3},
		"sub p 1 end p p p sub 4":   {Received: 2, Lost: 2},
		"sub p 1 p p gap p p p 4 6": {Received: 3, Missed: 2, Lost: 1},
		"sub p p p 1 2 2 1 3":       {Received: 5, Repeated: 2},
	} {
		if _, got := play(Feed{}, Client{Recovers: true}, script); got != want {
			t.Errorf("%s: got %+v, want %+v", script, got, want)
		}
	}
}

func TestKeylessDeliveries(t *testing.T) {
	script, want := "sub try p gap try p try p 6 5", Deliveries{Received: 2, Missed: 1, Lost: 1}
	if _, got := play(Feed{Keyless: true}, Client{Recovers: true}, script); got != want {
		t.Errorf("%s: got %+v, want %+v", script, got, want)
	}
}

func TestGivenUpNumberMayArriveOnce(t *testing.T) {
	for script, want := range map[string]string{
		"sub try next 2":     "",
		"sub try next 1 2":   "",
		"sub try next 2 1":   "",
		"sub try next 1 1 2": "P1",
		"sub try next p 3":   "P1",
	} {
		if got, _ := play(Feed{}, Client{Recovers: true}, script); got != want {
			t.Errorf("%s: got the violations %q, want %q", script, got, want)
		}
	}
}

func TestMetadata(t *testing.T) {
	full := MetadataOf(1)
	for _, c := range []struct {
		name          string
		sent, arrived Metadata
		want          int
	}{
		{"unchanged", full, full, 0},
		{"none", Metadata{}, Metadata{Tags: map[string]string{}}, 0},
		{"event name lost", full, Metadata{Tags: full.Tags}, 1},
		{"tags lost", full, Metadata{Event: full.Event}, 1},
		{"tags of another publication", full, MetadataOf(2), 1},
		{"both added", Metadata{}, full, 2},
	} {
		var l Ledger
		f := l.AddFeed(Feed{Name: "acme/news"})
		a, data := f.Open(Client{}), f.PayloadWith(f.Begin(), c.sent)
		a.CheckEvent(data, c.arrived.Event)
		a.CheckTags(data, c.arrived.Tags)
		a.Received(data)
		if got, total := l.Violations(); total != c.want {
			t.Errorf("%s: got the violations %q, want %d", c.name, got, c.want)
		}
	}
}

func TestExcusedDeliveries(t *testing.T) {
	script, want := "sub p 1 end p p sub p", Deliveries{Received: 1, Lost: 1, Excused: 2}
	if _, got := play(Feed{Class: Fire}, Client{Warned: true}, script); got != want {
		t.Errorf("%s: got %+v, want %+v", script, got, want)
	}
}

// TestViolationsNameTheNode checks that a loss, which is reported later, names the node of the time of the loss.
func TestViolationsNameTheNode(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		var l Ledger
		f := l.AddFeed(Feed{Name: "acme/news", Class: Fire})
		a := f.Open(Client{Name: "ann"})
		a.ServedBy("n4")
		a.Subscribed()
		<-time.After(time.Second)
		f.Begin()
		f.Confirm("n1")
		<-time.After(time.Second)
		a.ServedBy("n5")
		a.Received([]byte("garbage"))
		l.Checkpoint(func(*Feed) bool { return true }).Close()
		got, _ := l.Violations()
		if len(got) != 2 || !strings.HasPrefix(got[0].Text, "ann at n5 on acme/news:") ||
			!strings.HasPrefix(got[1].Text, "ann at n4 on acme/news:") {
			t.Errorf("got %q, want a violation at n5 and a loss at n4", got)
		}
	})
}

func TestRepeatTellsWhetherTheConnectionIsNew(t *testing.T) {
	var l Ledger
	f := l.AddFeed(Feed{Name: "acme/news", Class: History})
	a := f.Open(Client{})
	a.Subscribed()
	f.BeginMany(2)
	a.Received(f.Payload(1))
	a.Received(f.Payload(2))
	a.Interrupted()
	a.Subscribed()
	a.Received(f.Payload(1))
	a.Received(f.Payload(2))
	got, _ := l.Violations()
	if len(got) != 2 || !strings.Contains(got[0].String(), "publication 1 on a new connection, after 2") ||
		!strings.HasSuffix(got[1].String(), "publication 2 after 2") {
		t.Errorf("got %q, want two violations, of which only the first names the new connection", got)
	}
}

func TestRewindAppliesOnlyToNewConnections(t *testing.T) {
	const start = "sub p p p 1 2 3 "
	for _, c := range []struct {
		client       Client
		script, want string
	}{
		{Client{}, "rewind end sub 2 3", ""},
		{Client{}, "end sub 2 3", "P1"},
		{Client{}, "rewind 2 3", "P1"},
		{Client{}, "rewind end sub 2 2 3", "P1"},
		{Client{Recovers: true}, "rewind end sub 2 3", "P1"},
	} {
		testkit.Bubble(t, func(t *testing.T) {
			got, _ := play(Feed{Class: History}, c.client, start+c.script)
			if (got == "") != (c.want == "") || !strings.HasPrefix(got, c.want) {
				t.Errorf("%+v %s: got %q, want %q", c.client, c.script, got, c.want)
			}
		})
	}
}
