//go:build slow

package fabric

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	clientv1 "hawser/proto/client/v1"
)

func TestHistoryPageAfterTrim(t *testing.T) {
	cfg := storedConfig(t)
	cfg.Classes[0].HistoryMessages = 3
	f := openFabric(t, cfg, newStory(t))
	eventuallyStored(t, f)
	say(t, f, "h.room", "1")
	p := wantPage(t, turn(t, f, &clientv1.GetHistory{Channel: "h.room", Limit: 1}), false, false, "1")
	say(t, f, "h.room", "2", "3", "4")
	wantPage(t, turn(t, f, &clientv1.GetHistory{Channel: "h.room", Since: p, Limit: 9}), false, false, "2", "3", "4")
	say(t, f, "h.room", "5")
	wantPage(t, turn(t, f, &clientv1.GetHistory{Channel: "h.room", Since: p, Limit: 1}), true, true, "3")
}

// TestHistoryPagesBackwards verifies paging backward from the newest page to the oldest.
// The publications vary widely in size, and another channel shares the stream.
func TestHistoryPagesBackwards(t *testing.T) {
	cfg := storedConfig(t)
	cfg.Classes[0].HistoryMessages = 150
	f := openFabric(t, cfg, newStory(t))
	eventuallyStored(t, f)
	r := rand.New(rand.NewPCG(3, 0))
	var want []string
	for i := range 170 {
		want = append(want, fmt.Sprintf("%03d", i))
		say(t, f, "h.room", want[i]+strings.Repeat("x", []int{0, 10, 10, 4 << 10, 4 << 10, 50 << 10}[r.IntN(6)]))
		if r.IntN(3) == 0 {
			say(t, f, "h.other", "x")
		}
	}
	want = want[20:]
	var end *clientv1.Position
	for _, limit := range []uint32{1, 7, 1000} {
		var got []string
		for q := (&clientv1.GetHistory{Channel: "h.room", Newest: true, Limit: limit}); ; {
			l := turn(t, f, q)
			count, wantMore := len(l.h.GetPublications()), q.Before != nil
			isMoreWrong := count > 0 && l.h.More != wantMore
			if l.err != nil || l.h.Gap || count > int(limit) || isMoreWrong {
				t.Fatalf("%v: got %d publications, more %v, gap %v, %v",
					q, len(l.h.GetPublications()), l.h.GetMore(), l.h.GetGap(), l.err)
			}
			if q.Before == nil {
				end = l.h.Position
			}
			for _, text := range slices.Backward(l.texts()) {
				got = slices.Insert(got, 0, text[:3])
			}
			q = (&clientv1.GetHistory{Channel: "h.room", Before: l.h.Earlier, Limit: limit})
			if q.Before == nil {
				break
			}
		}
		if !slices.Equal(got, want) {
			t.Errorf("limit %d: got %v, want %v", limit, got, want)
		}
	}
	beyond := turn(t, f, &clientv1.GetHistory{
		Channel: "h.room",
		Before:  &clientv1.Position{Incarnation: end.Incarnation, Seq: end.Seq + 9},
		Limit:   1,
	})
	if beyond.err != nil || beyond.h.Position.Seq != end.Seq || beyond.h.More {
		t.Errorf("before a position beyond the end: got %v, %v, want the newest publication",
			beyond.h.GetPosition(), beyond.err)
	}
	wantPage(t, turn(t, f, &clientv1.GetHistory{
		Channel: "h.room",
		Before:  &clientv1.Position{Incarnation: "other", Seq: end.Seq},
		Limit:   5,
	}), true, true)
	wantPage(t, turn(t, f, &clientv1.GetHistory{
		Channel: "h.room",
		Before:  &clientv1.Position{Incarnation: end.Incarnation},
		Limit:   5,
	}), true, false)
}
