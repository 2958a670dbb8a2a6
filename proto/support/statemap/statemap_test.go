package statemap

import (
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"reflect"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"

	clientv1 "hawser/proto/client/v1"
	"hawser/proto/support/mergepatch"
	"hawser/proto/support/status"
)

type op = clientv1.Operation

func set(key, data string) *op   { return &op{Op: OpSet, Key: key, Data: []byte(data)} }
func patch(key, data string) *op { return &op{Op: OpPatch, Key: key, Data: []byte(data)} }
func end(key, status string) *op { return &op{Op: OpEnd, Key: key, Status: status} }
func del(key string) *op         { return &op{Op: OpDelete, Key: key} }
func appendAt(key string, offset uint64, text string) *op {
	return &op{Op: OpAppend, Key: key, Offset: &offset, Text: text}
}

func codeOf(err error) uint32 {
	e, _ := errors.AsType[status.Error](err)
	return e.Code
}

// A channel stores each update immediately.
type channel struct {
	*Map
	seq uint64
	now int64
}

func newChannel() *channel { return &channel{Map: New(nil), now: 1} }

func (c *channel) plan() *Plan {
	return c.Plan(Options{NowMs: c.now, LeaseMs: 100, MaxBytes: MaxBytes})
}

func (c *channel) commit(p *Plan) []*op {
	c.seq++
	ops, _ := c.Apply(c.seq, p.Changes())
	return ops
}

func (c *channel) update(w Writer, ops ...*op) error {
	u, p := &clientv1.Update{Ops: ops}, c.plan()
	err := Validate(u)
	if err == nil {
		err = p.Add(u, w)
	}
	c.commit(p)
	return err
}

func (c *channel) String() string {
	var all []string
	for _, o := range c.Read(nil) {
		all = append(all, o.Key+"="+string(o.Data)+o.Status+o.Session)
	}
	return strings.Join(all, " ")
}

func TestOperations(t *testing.T) {
	ann, bob, viewer := Writer{Session: "ann"}, Writer{Session: "bob"}, Writer{Session: "eve", CancelOnly: true}
	c := newChannel()
	for i, s := range []struct {
		by   Writer
		ops  []*op
		code uint32
		want string // the state afterwards; unchanged if empty
	}{
		{code: 400},
		{ops: []*op{nil}, code: 400},
		{ops: []*op{set("", "1")}, code: 400},
		{ops: []*op{set("a", "{")}, code: 400},
		{ops: []*op{patch("a", "1")}, code: 400},
		{ops: []*op{end("a", Streaming)}, code: 400},
		{by: ann, ops: []*op{{Op: OpSet, Key: "a", Data: []byte("1"), Session: "bob"}}, code: 400},
		{ops: []*op{{Op: OpSet, Key: "a", Data: []byte("1"), Ephemeral: true}}, code: 400},
		{ops: []*op{set("a", "1"), patch("a", "{}")}, code: 409},
		{ops: []*op{patch("a", "{}")}, code: 409},
		{ops: []*op{set("a", `{"x":1}`), patch("a", `{"y":2}`), del("none")}, want: `a={"x":1,"y":2}`},
		{ops: []*op{appendAt("a", 0, "x")}, code: 409},
		{ops: []*op{end("a", "")}, code: 409},
		{by: ann, ops: []*op{{Op: OpSet, Key: "a", Data: []byte("1"), Ephemeral: true}}, code: 409},
		{ops: []*op{del("a"), set("b", "1")}, want: "b=1"},
		{by: ann, ops: []*op{del("b"), {Op: OpSet, Key: "a", Data: []byte("2"), Ephemeral: true}}, want: "a=2ann"},
		{by: ann, ops: []*op{{Op: OpSet, Key: "a", Data: []byte("1"), Ephemeral: true}}, want: "a=1ann"},
		{by: bob, ops: []*op{del("a")}, code: 403},
		{ops: []*op{del("a"), appendAt("t", 0, "hé"), appendAt("t", 1, "él")}, want: `t="hél"streaming`},
		{ops: []*op{appendAt("t", 0, "hé")}},
		{ops: []*op{appendAt("t", 5, "x")}, code: 409},
		{ops: []*op{appendAt("t", 1<<63, "x")}, code: 409},
		{ops: []*op{appendAt("t", 2, "xyz")}, code: 409},
		{by: viewer, ops: []*op{end("t", Cancelled)}, code: 403},
		{by: viewer, ops: []*op{end("none", Cancelled)}, code: 409},
		{ops: []*op{{Op: OpEnd, Key: "t", Offset: new(uint64(3))}}, code: 409},
		{ops: []*op{{Op: OpEnd, Key: "none", Offset: new(uint64(3))}}, code: 409},
		{ops: []*op{appendAt("t", 3, "lo"), appendAt("t", 3, "lo!"), end("t", "")}, want: `t="hélo!"done`},
		{ops: []*op{appendAt("t", 3, "lo!"), end("t", Done), end("t", Cancelled)}},
		{ops: []*op{appendAt("t", 0, ""), {Op: OpEnd, Key: "t", Offset: new(uint64(6))}}},
		{ops: []*op{{Op: OpEnd, Key: "t", Offset: new(uint64(3))}}, code: 410},
		{ops: []*op{{Op: OpAppend, Key: "t"}}, code: 410},
		{ops: []*op{del("t"), {Op: OpAppend, Key: "t", Cancellable: true}}, want: `t=""streaming`},
		{by: viewer, ops: []*op{end("t", Done)}, code: 403},
		{by: viewer, ops: []*op{end("t", Cancelled)}, want: `t=""cancelled`},
		{ops: []*op{appendAt("t", 0, "x")}, code: 410},
		{ops: []*op{appendAt("t", 0, "")}, code: 410},
		{ops: []*op{end("t", Done)}, code: 410},
		{ops: []*op{del("t"), end("u", "")}, want: `u=""done`},
	} {
		if s.want == "" {
			s.want = c.String()
		}
		if err := c.update(s.by, s.ops...); codeOf(err) != s.code || c.String() != s.want {
			t.Fatalf("step %d: got %v and %s, want code %d and %s", i, err, c, s.code, s.want)
		}
	}
}

func TestDeadlines(t *testing.T) {
	c := newChannel()
	cursor := func(key string) *op { return &op{Op: OpSet, Key: key, Data: []byte("1"), Ephemeral: true} }
	if err := errors.Join(c.update(Writer{Session: "ann"}, cursor("a")), c.update(Writer{Session: "bob"}, cursor("b")),
		c.update(Writer{}, appendAt("s", 0, "x"), appendAt("t", 0, "y"), &op{Op: OpSet, Key: "e", Data: []byte("{}"), TtlMs: 150}, patch("e", "{}"))); err != nil {
		t.Fatal(err)
	}
	c.now = 60
	version, p := c.Version(), c.plan()
	p.Renew("ann", 200)
	if err := p.Add(&clientv1.Update{Ops: []*op{appendAt("t", 1, "")}}, Writer{}); err != nil {
		t.Fatal(err)
	}
	if ops := c.commit(p); len(ops) > 0 || c.Version() != version {
		t.Errorf("renewals are visible: %v", ops)
	}
	for _, s := range []struct {
		now  int64
		want string
	}{{101, `a=1ann e={} s="x"cancelled t="y"streaming`}, {160, `s="x"cancelled t="y"cancelled`}} {
		c.now = s.now
		p := c.plan()
		p.Expire(true)
		if c.commit(p); c.String() != s.want {
			t.Errorf("at %d: got %s, want %s", s.now, c, s.want)
		}
	}
}

func TestLimits(t *testing.T) {
	c := newChannel()
	var board []*op
	for i := range 5000 {
		board = append(board, set(fmt.Sprintf("%036d", i), `"`+strings.Repeat("x", 98)+`"`))
	}
	if err := c.update(Writer{}, board...); err != nil {
		t.Fatal(err)
	}
	if size := proto.Size(c.Snapshot()); size > c.Bytes() {
		t.Errorf("the snapshot takes %d bytes, but the state counts as %d", size, c.Bytes())
	}
	large := `{"a":"` + strings.Repeat("x", 300<<10) + `"}`
	if err := c.update(Writer{}, set("large", large)); codeOf(err) != 413 || c.Len() != 5000 {
		t.Errorf("past the limit: got %v and %d keys", err, c.Len())
	}
	p := c.Plan(Options{MaxBytes: 1000, NoGrowth: errors.New("full")})
	if err := p.Add(&clientv1.Update{Ops: []*op{del(board[0].Key)}}, Writer{}); err != nil {
		t.Errorf("a delete in a state that is over its limit: %v", err)
	}
	patches := []*op{set("large", large)}
	for range 100 {
		patches = append(patches, patch("large", `{"b":1}`))
	}
	if err := newChannel().update(Writer{}, patches...); codeOf(err) != 413 {
		t.Errorf("many patches of a large value: got %v, want code 413", err)
	}
}

// A clientMap applies operations as an SDK does.
type clientMap map[string]clientValue

type clientValue struct {
	Data                  json.RawMessage
	Status, Session, User string
}

func (m clientMap) apply(ops []*op) {
	for _, o := range ops {
		v := m[o.Key]
		switch o.Op {
		case OpSet:
			v = clientValue{o.Data, o.Status, o.Session, o.User}
		case OpPatch:
			v.Data, _ = mergepatch.Apply(v.Data, o.Data)
		case OpAppend:
			var text string
			_ = json.Unmarshal(v.Data, &text) // a new key has no text
			v.Data, v.Status = quote([]byte(text+o.Text)), Streaming
		case OpEnd:
			v.Status = o.Status
		}
		if m[o.Key] = v; o.Op == OpDelete {
			delete(m, o.Key)
		}
	}
}

// snapshotHeaderBytes is the size of the fields version and progress_after in TestClientsAgree.
const snapshotHeaderBytes = 4 + 2

// TestClientsAgree checks that live changes, catch-up messages and snapshots all lead to the
// same state, and that a Plan predicts its size.
func TestClientsAgree(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	c, live, earlier := newChannel(), clientMap{}, map[uint64]clientMap{}
	c.now = 1 << 42 // as many digits as a real time
	for range 1000 {
		c.now += 7
		p := c.plan()
		p.Expire(true)
		for range 1 + random.IntN(4) {
			u := &clientv1.Update{}
			for range 1 + random.IntN(2) {
				key := fmt.Sprint(random.IntN(6))
				u.Ops = append(u.Ops, []*op{set(key, `{"a":1}`), patch(key, `{"a":null,"b":2}`), del(key), del(key), end(key, Cancelled),
					{Op: OpSet, Key: key, Data: []byte("{}"), Ephemeral: true, TtlMs: 30}, {Op: OpAppend, Key: key, Text: "ab", TtlMs: 20}, appendAt(key, 1, "bc")}[random.IntN(8)])
			}
			_ = p.Add(u, Writer{Session: fmt.Sprint(random.IntN(2))}) // many updates are expected to fail
		}
		planned := p.stateBytes
		live.apply(c.commit(p))
		earlier[c.seq] = maps.Clone(live)

		loaded, since := clientMap{}, min(c.Version(), max(1, c.seq-min(c.seq, random.Uint64N(9))))
		loaded.apply(New(c.Snapshot()).Read(nil))
		ops, ok := c.ChangesSince(since)
		resumed := maps.Clone(earlier[since])
		if since == 0 {
			resumed = clientMap{}
		}
		if resumed.apply(ops); !ok || !reflect.DeepEqual(live, loaded) || !reflect.DeepEqual(live, resumed) || planned != c.Bytes() || proto.Size(c.Snapshot()) > planned+snapshotHeaderBytes {
			t.Fatalf("at %d: live %v, loaded %v, resumed %v (%v), %d bytes instead of %d", c.seq, live, loaded, resumed, ok, c.Bytes(), planned)
		}
	}
}

func TestTombstonesAreBounded(t *testing.T) {
	c := newChannel()
	for i := range maxTombstones + 1 {
		if err := c.update(Writer{}, set(fmt.Sprint(i), "1"), del(fmt.Sprint(i))); err != nil {
			t.Fatal(err)
		}
	}
	if _, ok := c.ChangesSince(0); ok {
		t.Error("got changes although a deletion was forgotten")
	}
	if ops, ok := c.ChangesSince(1); !ok || len(ops) != maxTombstones {
		t.Errorf("got %d operations and %v, want %d", len(ops), ok, maxTombstones)
	}
}

// TestVectors checks the vectors for SDKs against the client that TestClientsAgree uses.
func TestVectors(t *testing.T) {
	text, err := os.ReadFile("../../vectors/values/state.json")
	if err != nil {
		t.Fatal(err)
	}
	var cases []struct {
		Name  string
		Steps []struct {
			State struct {
				Seq            uint64
				Snapshot, More bool
				Ops            []struct {
					clientValue
					Op, Key, Text string
				}
			}
			Keys     clientMap
			Position struct{ Seq uint64 }
		}
	}
	if err := json.Unmarshal(text, &cases); err != nil {
		t.Fatal(err)
	}
	normalize := func(m clientMap) (v any) {
		text, _ := json.Marshal(m)
		_ = json.Unmarshal(text, &v)
		return v
	}
	for _, c := range cases {
		m, seq, snapshot, parts := clientMap{}, uint64(0), false, []*op(nil)
		for i, s := range c.Steps {
			snapshot = snapshot || s.State.Snapshot
			for _, o := range s.State.Ops {
				parts = append(parts, &op{Op: o.Op, Key: o.Key, Data: o.Data, Text: o.Text, Status: o.Status, Session: o.Session, User: o.User})
			}
			if !s.State.More {
				if snapshot {
					clear(m)
				}
				if snapshot || s.State.Seq > seq {
					m.apply(parts)
					seq = s.State.Seq
				}
				snapshot, parts = false, nil
			}
			if got, want := normalize(m), normalize(s.Keys); !reflect.DeepEqual(got, want) || seq != s.Position.Seq {
				t.Errorf("%s, step %d: got %v at %d, want %v at %d", c.Name, i, got, seq, want, s.Position.Seq)
			}
		}
	}
}
