package index

import (
	"encoding/hex"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"
)

// TestBucketAgainstModel adds random messages in random order. A bucket must report every message,
// and must report nothing else between retained messages if it has enough room.
func TestBucketAgainstModel(t *testing.T) {
	for seed := range uint64(200) {
		rng := rand.New(rand.NewPCG(seed, 0))
		roomy := seed%2 == 0
		limits := Limits{Bytes: 1 << 20, Retained: 256}
		if !roomy {
			limits = Limits{Bytes: 30 + rng.IntN(300), Retained: 1 + rng.IntN(20)}
		}
		var bucket Bucket
		owners := []Key{0} // indexed by sequence number
		for range 10 {
			tally, first := NewTally(limits.Retained), len(owners)
			for range rng.IntN(50) {
				owners = append(owners, Key(1+rng.IntN(1+rng.IntN(30))))
			}
			for _, i := range rng.Perm(len(owners) - first) {
				tally.Add(owners[first+i], uint64(first+i))
			}
			limits.Oldest = max(limits.Oldest, rng.Uint64N(uint64(len(owners))))
			for _, added := range tally.ByBucket() {
				bucket, _ = bucket.Merge(added, limits)
			}
			if len(bucket) > limits.Bytes {
				t.Fatalf("seed %d: the bucket has %d bytes, want at most %d", seed, len(bucket), limits.Bytes)
			}
		}
		for key := Key(1); key <= 30; key++ {
			spans := bucket.Find(key)
			for seq := uint64(1); seq < uint64(len(owners)); seq++ {
				if got, had := spans.Overlap(seq, seq), owners[seq] == key; had && !got || got && !had && roomy && seq >= limits.Oldest {
					t.Fatalf("seed %d: channel %d, sequence number %d: got %t, want %t", seed, key, seq, got, had)
				}
			}
		}
	}
}

func TestShortenKeepsTheLongestPauses(t *testing.T) {
	got := Spans{{1, 1}, {3, 3}, {100, 100}, {102, 103}, {105, 105}, {500, 500}}.shorten(3, 0)
	if want := (Spans{{1, 3}, {100, 105}, {500, 500}}); !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

func TestEvictionAffectsOnlyOlderPositions(t *testing.T) {
	bucket, evicted := Bucket(nil).Merge(map[Key]Spans{1: {{10, 10}}, 2: {{20, 20}}, 3: {{5, 5}, {30, 30}}}, Limits{Bytes: 35})
	if evicted != 1 {
		t.Fatalf("evicted %d channels, want 1", evicted)
	}
	for key, want := range map[Key]Spans{1: {{1, 10}}, 2: {{20, 20}}, 3: {{5, 5}, {30, 30}}, 4: {{1, 10}}} {
		if got := bucket.Find(key); !slices.Equal(got, want) {
			t.Errorf("channel %d: got %v, want %v", key, got, want)
		}
	}
}

// TestStoredFormat pins the encoding, because stored indexes outlive a release.
func TestStoredFormat(t *testing.T) {
	key := KeyOf("abc")
	bucket, _ := Bucket(nil).Merge(map[Key]Spans{key: {{5, 6}, {300, 300}}}, Limits{Bytes: 100})
	if got, want := fmt.Sprint(key.Bucket(), " ", hex.EncodeToString(bucket)), "1002 00ba7816bf8f01cfea020501a60200"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
	for n := 2; n < len(bucket); n++ {
		cut, _ := bucket[:n].Merge(map[Key]Spans{7: {{400, 400}}}, Limits{Bytes: 100})
		if !bucket[:n].Find(key).Overlap(300, 300) || !cut.Find(key).Overlap(300, 300) {
			t.Errorf("a bucket that is cut after %d bytes hides a message", n)
		}
	}
}

func TestTallyOfAReplacedStream(t *testing.T) {
	created := time.Now()
	older, later := NewTally(10), NewTally(10)
	older.Observe(1, 7, created.Add(-time.Second), 1)
	if !older.IsOutdated("e", created) {
		t.Error("a message from before the creation of the stream is accepted")
	}
	later.Observe(2, 1, created, 1)
	older.Then(later).Observe(2, 3, created, 1)
	older.Observe(2, 1, created, 1)
	older.Observe(2, 3, created, 1)
	for _, tally := range []*Tally{older, later} {
		if tally.IsOutdated("e", created) || len(tally.Runs) != 2 || len(tally.ByBucket()) != 1 {
			t.Errorf("got %+v, want two runs of the new stream", tally)
		}
	}
	if later.Epoch = "d"; !later.IsOutdated("e", created) {
		t.Error("a tally from another epoch is accepted")
	}
}

// BenchmarkFullIndex adds a million channels to an index, and reports its size.
func BenchmarkFullIndex(b *testing.B) {
	const channels = 1_000_000
	for b.Loop() {
		tally, bytes := NewTally(256), 0
		for i := range channels {
			tally.Add(KeyOf(fmt.Sprint("hw.pub.demo.inbox:", i)), uint64(1_000_000_000+i))
		}
		for _, added := range tally.ByBucket() {
			bucket, _ := Bucket(nil).Merge(added, Limits{Bytes: 32 << 10, Retained: 256})
			bytes += len(bucket)
		}
		b.ReportMetric(float64(bytes)/channels, "bytes/channel")
	}
}
