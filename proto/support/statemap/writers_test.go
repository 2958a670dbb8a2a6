package statemap

import (
	"errors"
	"testing"
)

func fenced(fence uint64, o *op) *op {
	o.Fence = fence
	return o
}

// TestFence verifies that a writer neither recreates its key nor writes into a replacement,
// also after the state has been loaded from a snapshot.
func TestFence(t *testing.T) {
	for name, ops := range map[string][]*op{
		"deleted":               {del("k")},
		"replaced by a set":     {set("k", "1")},
		"replaced by an end":    {del("k"), end("k", Done)},
		"replaced by an append": {del("k"), appendAt("k", 0, "")},
	} {
		t.Run(name, func(t *testing.T) {
			c := newChannel()
			if err := c.update(Writer{}, appendAt("k", 0, "")); err != nil {
				t.Fatal(err)
			}
			fence := c.Version()
			if err := c.update(Writer{}, set("other", "1"), fenced(fence, appendAt("k", 0, "a"))); err != nil {
				t.Fatal(err)
			}
			c.Map = New(c.Snapshot())
			if err := c.update(Writer{}, fenced(fence, appendAt("k", 1, "b"))); err != nil {
				t.Fatalf("after a snapshot: %v", err)
			}
			check := func(when string, p *Plan) {
				for _, o := range []*op{appendAt("k", 0, ""), appendAt("k", 0, "ab"), appendAt("k", 2, "c"), end("k", Done), end("k", Cancelled)} {
					if err := p.Add(updateOf(fenced(fence, o)), Writer{}); codeOf(err) != 410 || err.Error() != errReplaced("k").Error() {
						t.Errorf("%s, %v: got %v, want %v", when, o, err, errReplaced("k"))
					}
				}
			}
			p := c.plan()
			if err := p.Add(updateOf(ops...), Writer{}); err != nil {
				t.Fatal(err)
			}
			check("in the same record", p)
			c.commit(p)
			check("in a later record", c.plan())
			c.Map = New(c.Snapshot())
			check("after a snapshot", c.plan())
		})
	}
}

// TestReplacementGetsItsOwnRecord verifies that two writers of different keys with the same name
// never receive the same position.
func TestReplacementGetsItsOwnRecord(t *testing.T) {
	c, replace := newChannel(), updateOf(del("k"), appendAt("k", 0, ""))
	for _, first := range []string{"creates the key", "repeats an append"} {
		p := c.plan()
		if err := p.Add(updateOf(appendAt("k", 0, "old")), Writer{}); err != nil {
			t.Fatal(err)
		}
		if err := p.Add(replace, Writer{}); !errors.Is(err, ErrPlanFull) {
			t.Errorf("after an update that %s: got %v, want ErrPlanFull", first, err)
		}
		c.commit(p)
	}
	if err := c.plan().Add(replace, Writer{}); err != nil {
		t.Errorf("in the next record: %v", err)
	}
}

func TestTTLStartsAtTheEnd(t *testing.T) {
	c := newChannel()
	if err := c.update(Writer{}, &op{Op: OpAppend, Key: "a", TtlMs: 10}, appendAt("b", 0, ""), &op{Op: OpAppend, Key: "b", TtlMs: 10}); err != nil {
		t.Fatal(err)
	}
	expireAt := func(now int64, want string) {
		t.Helper()
		c.now, c.Map = now, New(c.Snapshot())
		p := c.plan()
		p.Expire(true)
		if c.commit(p); c.String() != want {
			t.Errorf("at %d: got %s, want %s", now, c, want)
		}
	}
	expireAt(50, `a=""streaming b=""streaming`)
	if err := c.update(Writer{}, end("a", Done)); err != nil {
		t.Fatal(err)
	}
	expireAt(59, `a=""done b=""streaming`)
	expireAt(60, `b=""streaming`)
	expireAt(101, `b=""cancelled`)
	expireAt(111, "")
}
