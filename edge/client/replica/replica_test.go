package replica

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"reflect"
	"slices"
	"testing"

	clientv1 "hawser/proto/client/v1"

	"hawser/proto/codec"
)

// decode returns the state message that has the given JSON, after a round trip through p.
func decode(t *testing.T, p codec.Protocol, state string) *clientv1.State {
	t.Helper()
	messages, err := codec.DecodeServer(codec.JSON, []byte(`{"state":`+state+`}`))
	if err == nil {
		messages, err = codec.DecodeServer(p, codec.AppendServer(nil, p, messages[0]))
	}
	if err != nil {
		t.Fatalf("decode %s: %v", state, err)
	}
	return messages[0].GetState()
}

func TestVectors(t *testing.T) {
	type entry struct {
		Data                  any
		Status, Session, User string
	}
	var cases []struct {
		Name  string
		Steps []struct {
			State    json.RawMessage
			Keys     map[string]entry
			Position struct {
				Incarnation string
				Seq         uint64
			}
		}
	}
	text, err := os.ReadFile("../../../proto/vectors/values/state.json")
	if err == nil {
		err = json.Unmarshal(text, &cases)
	}
	if err != nil || len(cases) == 0 {
		t.Fatalf("read %d cases: %v", len(cases), err)
	}
	for _, p := range []codec.Protocol{codec.JSON, codec.Proto} {
		for _, c := range cases {
			t.Run(p.Subprotocol()+"/"+c.Name, func(t *testing.T) {
				var r Replica
				feed, _ := r.Subscribe()
				for i, step := range c.Steps {
					if _, err := feed.Receive(decode(t, p, string(step.State))); err != nil {
						t.Fatalf("step %d: %v", i, err)
					}
					got := make(map[string]entry)
					for key, e := range r.Entries() {
						var data any
						if err := json.Unmarshal(e.JSON(), &data); err != nil {
							t.Fatalf("step %d: key %q: %v", i, key, err)
						}
						got[key] = entry{data, e.Status, e.Session, e.User}
					}
					if !reflect.DeepEqual(got, step.Keys) {
						t.Errorf("step %d: got %v, want %v", i, got, step.Keys)
					}
					if at := r.Position(); at.GetIncarnation() != step.Position.Incarnation || at.GetSeq() != step.Position.Seq {
						t.Errorf("step %d: got position %v, want %v", i, at, step.Position)
					}
				}
			})
		}
	}
}

func TestMove(t *testing.T) {
	const older, newer = 0, 1
	type step struct {
		feed        int
		state, want string // want is the text of key "t" afterward
	}
	appended := func(seq int, text string) string {
		return fmt.Sprintf(`{"seq":%d,"ops":[{"op":"append","key":"t","text":%q}]}`, seq, text)
	}
	set := func(fields, text string) string {
		return fmt.Sprintf(`{%s,"ops":[{"op":"set","key":"t","data":%q,"status":"streaming"}]}`, fields, text)
	}
	for name, steps := range map[string][]step{
		"the older connection is ahead": {
			{older, appended(6, "b"), "ab"},
			{older, appended(7, "c"), "abc"},
			{newer, set(`"incarnation":"e1","seq":6`, "ab"), "abc"},
			{older, appended(8, "d"), "abc"},
			{newer, appended(7, "c"), "abc"},
			{newer, appended(8, "d"), "abcd"},
		},
		"parts are collected for each connection": {
			{newer, set(`"incarnation":"e1","seq":7,"more":true`, "abc"), "a"},
			{older, appended(6, "b"), "ab"},
			{newer, `{"seq":7}`, "abc"},
		},
		"the older connection changes the epoch": {
			{older, set(`"incarnation":"e2","snapshot":true,"seq":1`, "x"), "a"},
			{older, appended(9, "y"), "a"},
			{newer, set(`"incarnation":"e1","seq":6`, "ab"), "ab"},
			{newer, set(`"incarnation":"e2","snapshot":true,"seq":9`, "xy"), "xy"},
		},
		"the older connection goes back": {
			{older, set(`"incarnation":"e1","snapshot":true,"seq":2`, ""), "a"},
			{newer, `{"incarnation":"e1","seq":6}`, "a"},
		},
	} {
		t.Run(name, func(t *testing.T) {
			var r Replica
			var feeds [2]*Feed
			feeds[older], _ = r.Subscribe()
			steps = slices.Insert(steps, 0, step{older, set(`"incarnation":"e1","snapshot":true,"seq":5`, "a"), "a"})
			for i, s := range steps {
				_, err := feeds[s.feed].Receive(decode(t, codec.JSON, s.state))
				if e, _ := r.Get("t"); err != nil || e.Value != s.want {
					t.Fatalf("step %d: got %q and error %v, want %q", i, e.Value, err, s.want)
				}
				if i == 0 {
					feeds[newer], _ = r.Subscribe()
				}
			}
		})
	}
}

func TestChanges(t *testing.T) {
	var r Replica
	feed, _ := r.Subscribe()
	for _, step := range [][2]string{
		{`{"incarnation":"e","snapshot":true,"seq":1,"ops":[{"op":"set","key":"b","data":1},{"op":"set","key":"a","data":1}]}`, "[{a false} {b false}]"},
		{`{"seq":2,"ops":[{"op":"set","key":"c","data":1},{"op":"set","key":"c","data":2},{"op":"delete","key":"a"},{"op":"delete","key":"x"}]}`, "[{a true} {c false}]"},
		{`{"incarnation":"e","snapshot":true,"seq":3,"ops":[{"op":"set","key":"b","data":1},{"op":"set","key":"d","data":1}]}`, "[{c true} {d false}]"},
	} {
		if got, err := feed.Receive(decode(t, codec.JSON, step[0])); err != nil || fmt.Sprint(got) != step[1] {
			t.Errorf("%s: got %v and error %v, want %s", step[0], got, err, step[1])
		}
	}
}

func TestChangesWithoutSnapshot(t *testing.T) {
	feed, _ := new(Replica).Subscribe()
	if _, err := feed.Receive(&clientv1.State{Incarnation: "e", Seq: 1}); !errors.Is(err, ErrNoSnapshot) {
		t.Errorf("got error %v, want ErrNoSnapshot", err)
	}
}
