package statemap

import (
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"testing"

	"google.golang.org/protobuf/proto"

	clientv1 "hawser/proto/client/v1"
)

func increment(key, by string) *op         { return &op{Op: OpIncrement, Key: key, Data: []byte(by)} }
func check(key string, version uint64) *op { return &op{Op: OpCheck, Key: key, Version: version} }

func numbered(writer int, number uint32, ops ...*op) *clientv1.Update {
	return &clientv1.Update{Writer: fmt.Sprintf("%08d-is-secret", writer), Number: number, Ops: ops}
}

func (c *channel) send(user string, u *clientv1.Update) error {
	if err := Validate(u); err != nil {
		return err
	}
	p := c.plan()
	defer c.commit(p)
	return p.Add(u, Writer{Session: "s", User: user})
}

// compactAsEarlierRelease reloads the channel from a snapshot without the fields of protocol 1.6.
func (c *channel) compactAsEarlierRelease() {
	s := c.Snapshot()
	s.VersionSteps, s.Progress, s.ProgressAfter = nil, nil, nil
	c.Map = New(s)
}

// TestPipelinedUpdatesApplyOnceInOrder loses updates and responses, and reloads the channel.
func TestPipelinedUpdatesApplyOnceInOrder(t *testing.T) {
	for seed := range uint64(50) {
		random, c, want := rand.New(rand.NewPCG(seed, 0)), newChannel(), ""
		var pending []*clientv1.Update
		for n := uint32(1); n <= 30; n++ {
			u := numbered(1, n, &op{Op: OpAppend, Key: "log", Text: fmt.Sprint(n, ",")})
			if pending = append(pending, u); n%7 == 0 {
				u.Ops = append(u.Ops, patch("missing", "{}"))
			} else {
				want += u.Ops[0].Text
			}
		}
		for len(pending) > 0 {
			var after uint32
			pending = slices.DeleteFunc(pending, func(u *clientv1.Update) (settled bool) {
				u.After, after = after, u.Number
				if random.IntN(5) == 0 {
					return false
				}
				err := c.send("ann", u)
				if u.RetrySince = new(clientv1.Position); random.IntN(3) == 0 || codeOf(err) == CodeTooEarly {
					return false
				}
				if stored := err == nil || errors.Is(err, ErrRepeated); stored != (u.Number%7 != 0) {
					t.Fatalf("seed %d: update %d got the result %v", seed, u.Number, err)
				}
				return true
			})
			c.Map = New(c.Snapshot())
		}
		if want = fmt.Sprintf("log=%qstreaming", want); c.String() != want {
			t.Fatalf("seed %d: got %s, want %s", seed, c, want)
		}
	}
}

func TestForgottenWriters(t *testing.T) {
	for name, forget := range map[string]func(*channel){
		"an earlier release": (*channel).compactAsEarlierRelease,
		"other writers": func(c *channel) {
			for i := range MaxWriters {
				_ = c.send("", numbered(2+i, math.MaxUint32, increment("other", "1"))) // a failure shows below
			}
			if size := proto.Size(c.Snapshot()); size > c.Bytes()+MaxWriters*progressBytes {
				t.Errorf("the snapshot takes %d bytes", size)
			}
			c.Map = New(c.Snapshot())
		},
	} {
		c, u := newChannel(), numbered(1, 1, increment("n", "1"))
		c.seq = 1 << 48
		first := c.send("", u)
		forget(c)
		u.RetrySince = &clientv1.Position{Seq: 1 << 48}
		repeat := c.send("", u)
		u.Number, u.RetrySince.Seq = 2, c.Version()
		if later := c.send("", u); first != nil || repeat != ErrForgotten || later != nil || string(c.entries["n"].data) != "2" {
			t.Errorf("%s: got %v, %v, %v and the state %s", name, first, repeat, later, c)
		}
	}
}

// TestRepeatAfterDroppedPurge repeats an update on a channel whose log no longer has the record of its purge.
func TestRepeatAfterDroppedPurge(t *testing.T) {
	for _, isWritten := range []bool{false, true} {
		c, u := newChannel(), numbered(1, 1, set("k", "1"))
		c.seq, u.RetrySince = 10, &clientv1.Position{Seq: 5}
		if isWritten {
			if err := c.update(Writer{}, set("other", "1")); err != nil {
				t.Fatal(err)
			}
			c.StartAt(c.Version())
		}
		if err := c.send("", u); err != ErrForgotten {
			t.Errorf("written %v: got %v, want ErrForgotten", isWritten, err)
		}
		u.RetrySince.Seq = 0
		if err := c.send("", u); err != nil {
			t.Errorf("written %v: got %v for a client that had seen an empty channel", isWritten, err)
		}
	}
}

func TestProgress(t *testing.T) {
	c, u := newChannel(), numbered(1, 1, check("n", 0), increment("n", "1"))
	u.IfPosition = new(clientv1.Position)
	if first, repeat, other := c.send("ann", u), c.send("ann", u), c.send("bob", u); first != nil || repeat != ErrRepeated || codeOf(other) != 409 {
		t.Errorf("got %v, then %v, and %v for another user", first, repeat, other)
	}
	idle := numbered(2, 1, del("k"))
	if err := errors.Join(c.send("", idle), c.update(Writer{}, set("k", "1"))); err != nil || c.send("", idle) != ErrRepeated {
		t.Errorf("an update without effect was not remembered (%v)", err)
	}
	follower := FromMessage(&clientv1.State{Seq: c.Version(), Ops: c.Read(nil), Applied: c.AppliedSince(0)})
	for _, m := range []*Map{c.Map, follower} {
		if a := m.AppliedSince(0); len(a) != 1 || a[0].Writer != "00000001" || m.AppliedSince(c.Version()) != nil || m.Read([]string{"n"})[0].Version != 1 {
			t.Errorf("got the writers %v and the keys %v", a, m.Read(nil))
		}
	}
	for _, bad := range []*clientv1.Update{{Number: 1}, {Writer: "short", Number: 1}, {Writer: u.Writer}, {Writer: u.Writer + "é", Number: 1}} {
		if bad.Ops = idle.Ops; codeOf(Validate(bad)) != 400 {
			t.Errorf("%v was accepted", bad)
		}
	}
}

func TestVersions(t *testing.T) {
	c := newChannel()
	if err := errors.Join(c.update(Writer{}, set("a", "1")), c.update(Writer{}, set("b", "1"))); err != nil {
		t.Fatal(err)
	}
	c.Map = New(c.Snapshot())
	p := c.plan()
	for i, s := range []struct {
		check *op
		code  uint32
	}{
		{check("a", 0), 409}, {check("none", 1), 409}, {check("b", 1), 409}, {check("a", 3), 409},
		{&op{Op: OpCheck, Key: "a", Version: 1, Incarnation: "other"}, 409},
		{check("a", 1), 0}, {check("b", 2), 0}, {check("none", 0), 0},
		{check("a", 2), 409}, // the same plan has changed the key
	} {
		if err := p.Add(&clientv1.Update{Ops: []*op{s.check, set(s.check.Key, "2")}}, Writer{}); codeOf(err) != s.code {
			t.Errorf("step %d: got %v, want code %d", i, err, s.code)
		}
	}
	c.compactAsEarlierRelease()
	if stale, current := c.update(Writer{}, check("b", 1)), c.update(Writer{}, check("a", 2)); stale == nil || current != nil {
		t.Errorf("without stored versions: got %v and %v", stale, current)
	}
}

func TestIncrement(t *testing.T) {
	for _, s := range [][3]string{
		{"1161380288898609914", "1", "n=1161380288898609915"}, {" 2 ", "-3", "n=-1"}, {"0.5", "0.5", "n=1"}, {"1e2", "0", "n=100"},
		{"9223372036854775807", "1", "409"}, {"-9223372036854775808", "-1", "409"}, {"1e308", "1e308", "409"},
		{`"1"`, "1", "409"}, {"null", "1", "409"}, {"1", `"1"`, "400"}, {"1", "1e999", "400"}, {"1", "NaN", "400"},
	} {
		c := newChannel()
		got := fmt.Sprint(codeOf(c.update(Writer{}, set("n", s[0]), increment("n", s[1]))))
		if got == "0" {
			got = c.String()
		}
		if got != s[2] {
			t.Errorf("%s + %s: got %s, want %s", s[0], s[1], got, s[2])
		}
	}
}

func TestFailedAnswers(t *testing.T) {
	c, viewer := newChannel(), Writer{Session: "eve", CancelOnly: true}
	start := func(key string) *op { return &op{Op: OpAppend, Key: key, Cancellable: true} }
	fail := func(key string) *op { return &op{Op: OpEnd, Key: key, Status: Cancelled, Failed: true} }
	if err := errors.Join(c.update(Writer{}, start("crashed"), start("failed"), start("stopped")),
		c.update(viewer, end("stopped", Cancelled)), c.update(Writer{}, fail("failed"), fail("stopped"))); err != nil {
		t.Fatal(err)
	}
	if err := c.update(viewer, fail("crashed")); codeOf(err) != 403 {
		t.Errorf("a viewer marked an answer as failed: %v", err)
	}
	c.now += 1000
	p := c.plan()
	p.Expire(true)
	for _, o := range append(c.commit(p), New(c.Snapshot()).Read(nil)...) {
		if o.Status != Cancelled || o.Failed == (o.Key == "stopped") {
			t.Errorf("got %v", o)
		}
	}
}
