package writes

import (
	"slices"
	"testing"

	"hawser/cluster/fabric/status"
)

// A roomyStream takes every publication.
type roomyStream struct{ outboxStream }

func (roomyStream) HasRoom(int) bool            { return true }
func (roomyStream) CheckSize(int) *status.Error { return nil }
func (roomyStream) BeginWrite(int)              {}
func (roomyStream) EndWrite(int)                {}

func TestOutboxLimitsOneTenant(t *testing.T) {
	o := newOutboxes(2*outboxWindowShare, 64*parcelBytes)
	var sent []int
	var inFlight []func()
	add := func(tenant string, number int) bool {
		return o.add(outboxKey{tenant, roomyStream{}}, parcel{
			send: func(finished func()) { sent, inFlight = append(sent, number), append(inFlight, finished) },
			fail: func(err *status.Error) { t.Errorf("publication %d: %v", number, err) },
		})
	}
	accepted := 0
	for accepted < 1000 && add("noisy", accepted) {
		accepted++
	}
	if !add("quiet", -1) || accepted != 66 || !slices.Equal(sent, []int{0, 1, -1}) {
		t.Fatalf("accepted %d and sent %v, want 66 and [0 1 -1]", accepted, sent)
	}
	if !o.isOverflowing("noisy") || o.isOverflowing("quiet") {
		t.Errorf("got overflowing %v, want only the noisy tenant", o.overflowing)
	}
	for i := 0; i < len(inFlight); i++ {
		inFlight[i]()
	}
	rest := sent[3:]
	if len(rest) != 64 || !slices.IsSorted(rest) || len(o.all)+o.overflowing.Keys() != 0 || o.waiting.Used() != 0 {
		t.Errorf("sent %v and kept %d outboxes with %d bytes, want 2 to 65 in order and nothing kept",
			rest, len(o.all), o.waiting.Used())
	}
}
