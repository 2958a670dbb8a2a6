package history

import (
	"testing"
	"time"

	"hawser/cluster/fabric/streams"
)

func TestIndexPagesFitTheLink(t *testing.T) {
	for bytesPerSecond, wantLargest := range map[int]int{64 << 10: minIndexPage, 256 << 10: minIndexPage, 1 << 30: streams.PageBytes} {
		size, largest := minIndexPage, 0
		for range 20 {
			took := time.Duration(size) * time.Second / time.Duration(bytesPerSecond)
			if took >= streams.ReadTimeout {
				t.Fatalf("at %d B/s, a page of %d bytes times out", bytesPerSecond, size)
			}
			largest, size = max(largest, size), nextIndexPage(size, took)
		}
		if largest != wantLargest {
			t.Errorf("at %d B/s, got pages of up to %d bytes, want %d", bytesPerSecond, largest, wantLargest)
		}
	}
}
