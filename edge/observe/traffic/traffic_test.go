package traffic

import (
	"reflect"
	"testing"
	"time"

	"hawser/proto/cause"
)

// TestSteps verifies that each sample is counted once in the steps of both lengths, and
// that the number of steps is bounded.
func TestSteps(t *testing.T) {
	h, began := new(History), time.Unix(1_800_000_000, 0) // a multiple of both step lengths
	const readings = 2 * fineKept
	for i := 1; i <= readings; i++ {
		at := began.Add(time.Duration(i)*Fine + 3*time.Millisecond) // timers fire slightly late
		h.recordStep(at, Totals{Connections: uint64(i), Opened: uint64(2 * i), Closed: map[cause.Code]uint64{cause.Moved: uint64(i)},
			Trips: uint64(i), TripTime: time.Duration(i) * time.Millisecond})
	}
	fine := h.Steps(Fine, 0)
	if len(fine) != fineKept {
		t.Fatalf("got %d fine steps, want %d", len(fine), fineKept)
	}
	last := fine[fineKept-1]
	if want := began.Add((readings - 1) * Fine).Unix(); last.Began != want || last.Connections != readings || last.Opened != 2 ||
		last.Closed[uint32(cause.Moved)] != 1 || last.TripsUs != 1000 {
		t.Errorf("got last step %v, want it to begin at %d with what one step had", last, want)
	}
	if newer := h.Steps(Fine, fine[fineKept-3].Began); len(newer) != 2 || newer[1] != last {
		t.Errorf("got %d steps after the last but two, want 2", len(newer))
	}
	coarse, each := h.Steps(Coarse, 0), uint64(Coarse/Fine)
	if len(coarse) != readings/int(each) {
		t.Fatalf("got %d coarse steps, want %d", len(coarse), readings/int(each))
	}
	for i, step := range coarse {
		if step.Opened != 2*each || step.Closed[uint32(cause.Moved)] != each || step.Connections != uint64(i+1)*each {
			t.Errorf("coarse step %d: got %v, want the sum of %d fine ones and the last connections", i, step, each)
		}
	}
}

// TestEveryCounterIsCarried verifies that every counter in Totals is copied into a step and
// included in the sum of two steps.
func TestEveryCounterIsCarried(t *testing.T) {
	totals := Totals{TripTime: time.Microsecond}
	fields := reflect.ValueOf(&totals).Elem()
	for i := range fields.NumField() {
		if fields.Field(i).CanUint() {
			fields.Field(i).SetUint(1)
		}
	}
	step := diffTotals(totals, Totals{})
	Add(step, diffTotals(totals, Totals{}))
	message := step.ProtoReflect()
	for i := range message.Descriptor().Fields().Len() {
		field := message.Descriptor().Fields().Get(i)
		if n, ok := message.Get(field).Interface().(uint64); ok && n != 2 {
			t.Errorf("%s: got %d, want 2", field.Name(), n)
		}
	}
}
