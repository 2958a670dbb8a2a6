package statemap

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	clientv1 "hawser/proto/client/v1"
	"hawser/proto/codec"
)

func updateOf(ops ...*op) *clientv1.Update { return &clientv1.Update{Ops: ops} }

// TestDepthLimit verifies that no value is accepted that JSON clients would receive as a string.
func TestDepthLimit(t *testing.T) {
	nested := func(depth int) string { return strings.Repeat(`{"a":`, depth) + "1" + strings.Repeat("}", depth) }
	for _, build := range []func(key, data string) *op{set, patch} {
		if err := Validate(updateOf(build("k", nested(codec.MaxDataDepth)))); err != nil {
			t.Errorf("at the limit: %v", err)
		}
		if err := Validate(updateOf(build("k", nested(codec.MaxDataDepth+1)))); codeOf(err) != 400 {
			t.Errorf("past the limit: got %v, want code 400", err)
		}
	}
}

// TestRejectedPatchesFillThePlan verifies that the work of a Plan is bounded even if it rejects
// every update.
func TestRejectedPatchesFillThePlan(t *testing.T) {
	c := newChannel()
	if err := c.update(Writer{}, set("large", `{"a":"`+strings.Repeat("x", 900<<10)+`"}`)); err != nil {
		t.Fatal(err)
	}
	p, failing := c.plan(), updateOf(patch("large", `{"b":1}`), patch("missing", "{}"))
	for range 2 + maxPatchedBytes/c.Bytes() {
		if err := p.Add(failing, Writer{}); errors.Is(err, ErrPlanFull) {
			return
		} else if codeOf(err) != 409 {
			t.Fatalf("got %v, want code 409", err)
		}
	}
	t.Error("the Plan still accepts work")
}

// TestReleaseIgnoresOtherKeys verifies that the cost of a release does not depend on the other
// changes of the Plan, which can contain a thousand releases.
func TestReleaseIgnoresOtherKeys(t *testing.T) {
	p, ops := newChannel().plan(), []*op{{Op: OpSet, Key: "cursor", Data: []byte("1"), Ephemeral: true}}
	for i := range 1000 {
		ops = append(ops, set(fmt.Sprint(i), "1"))
	}
	if err := p.Add(updateOf(ops...), Writer{Session: "ann"}); err != nil {
		t.Fatal(err)
	}
	if n := testing.AllocsPerRun(10, func() { _ = p.Release("bob") }); n > 5 {
		t.Errorf("releasing a session without keys takes %v allocations", n)
	}
	if err := p.Release("ann"); err != nil || p.find("cursor").exists || !p.find("0").exists {
		t.Errorf("got %v; want only the ephemeral key to be deleted", err)
	}
}

// TestFirstChangeIsGrowth verifies that an update cannot create a log in a full store by
// deleting what it has set.
func TestFirstChangeIsGrowth(t *testing.T) {
	full := errors.New("full")
	p := New(nil).Plan(Options{MaxBytes: MaxBytes, NoGrowth: full})
	if err := p.Add(updateOf(set("k", "1"), del("k")), Writer{}); err != full {
		t.Errorf("a set and a delete: got %v, want %v", err, full)
	}
	if err := p.Add(updateOf(del("k")), Writer{}); err != nil {
		t.Errorf("a delete: %v", err)
	}
}
