package ring

import (
	"bytes"
	"errors"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/cespare/xxhash/v2"
	"google.golang.org/protobuf/proto"

	clusterv1 "hawser/proto/cluster/v1"
)

var rewrite = flag.Bool("rewrite", false, "write testdata anew; read the difference before you commit it")

// goldenWorld returns a cluster in which every field of the state is set.
func goldenWorld(t testing.TB) *world {
	w := weighted(t, 50, 100, 200, 400)
	w.do(&clusterv1.SetHealth{Nodes: []*clusterv1.NodeHealth{{Id: "n1", Incarnation: 1, HealthPermille: 750, Reason: "jitter"}}})
	w.do(&clusterv1.StartRebalance{Rebalance: &clusterv1.Rebalance{Id: "r1", Rate: 50, Reason: "scale out", Transfers: []*clusterv1.Transfer{{From: "n0", To: "n3", Sessions: 7}}}})
	w.do(&clusterv1.StartDrain{Id: "n2", Drain: &clusterv1.Drain{Id: "d1", Rate: 10, DeadlineMs: 2_000_000, Leave: true}, Reason: "new kernel"})
	w.do(&clusterv1.SetPin{Pin: &clusterv1.Pin{Key: "acme/s1", Node: "n0"}})
	w.do(&clusterv1.PutJoinToken{Token: &clusterv1.JoinToken{Id: "t1", Hash: bytes.Repeat([]byte{7}, 32), ExpiresMs: 3_000_000, UsesLeft: 2, Voter: true}})
	c := command(&clusterv1.Freeze{On: true, Reason: "rehearsal"})
	c.IdempotencyKey = []byte("k1")
	w.apply(c)
	return w
}

func snapshot(t testing.TB, s *clusterv1.State) []byte {
	t.Helper()
	var b bytes.Buffer
	if err := WriteSnapshot(&b, s); err != nil {
		t.Fatal(err)
	}
	return b.Bytes()
}

// TestSnapshotGolden verifies that a snapshot in the format of release 0.1.0 can still be
// read, and that the same state is still written with exactly the same bytes.
func TestSnapshotGolden(t *testing.T) {
	name := filepath.Join("testdata", "snapshot-1.bin")
	w := goldenWorld(t)
	if *rewrite {
		if err := os.WriteFile(name, snapshot(t, w.state), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	golden, err := os.ReadFile(name)
	if err != nil {
		t.Fatalf("%v: go test ./cluster/ring -run SnapshotGolden -rewrite makes it", err)
	}
	read, err := ReadSnapshot(bytes.NewReader(golden))
	if err != nil {
		t.Fatal(err)
	}
	if !proto.Equal(read, w.state) {
		t.Errorf("read %v\nwant %v", read, w.state)
	}
	if got := snapshot(t, w.state); !bytes.Equal(got, golden) {
		t.Errorf("the same state makes %d bytes that differ from the golden %d", len(got), len(golden))
	}
}

// TestRingHashGolden verifies the ring hash against a fixed value. Points are computed with
// integers only (see TestNoFloats), so the value must be the same on every architecture.
func TestRingHashGolden(t *testing.T) {
	const want = "2223f439ed9998a3"
	if got := hex(goldenWorld(t).view().Ring.Hash()); got != want {
		t.Errorf("got ring hash %s, want %s: clusters of two releases would not agree about any key", got, want)
	}
}

func TestSnapshotRoundTrip(t *testing.T) {
	random := seeded(t)
	for _, s := range []*clusterv1.State{{}, newWorld(t).state, goldenWorld(t).state, randomWorld(t, random, 20).state} {
		got, err := ReadSnapshot(bytes.NewReader(snapshot(t, s)))
		if err != nil || !proto.Equal(got, s) {
			t.Errorf("got %v, %v, want %v", got, err, s)
		}
	}
}

// TestSnapshotDamaged verifies that every truncation and every flipped bit is detected.
func TestSnapshotDamaged(t *testing.T) {
	whole := snapshot(t, newWorld(t, "n1", "n2").state)
	for n := range len(whole) {
		if _, err := ReadSnapshot(bytes.NewReader(whole[:n])); !errors.Is(err, ErrCorrupt) {
			t.Fatalf("cut to %d of %d bytes: got %v, want ErrCorrupt", n, len(whole), err)
		}
		bad := bytes.Clone(whole)
		bad[n] ^= 1 << (n % 8)
		if _, err := ReadSnapshot(bytes.NewReader(bad)); err == nil {
			t.Fatalf("byte %d flipped: want an error", n)
		}
	}
	if _, err := ReadSnapshot(bytes.NewReader(append(bytes.Clone(whole), 0))); !errors.Is(err, ErrCorrupt) {
		t.Errorf("one byte more: got %v, want ErrCorrupt", err)
	}
}

// sealed returns a snapshot with the given records and a valid checksum.
func sealed(t *testing.T, write func(r *recordWriter)) []byte {
	t.Helper()
	var b bytes.Buffer
	if err := writeWithChecksum(&b, write); err != nil {
		t.Fatal(err)
	}
	return b.Bytes()
}

func TestSnapshotOfAnotherRelease(t *testing.T) {
	state := newWorld(t, "n1").state
	header := func(format, set uint32) *clusterv1.SnapshotHeader {
		return &clusterv1.SnapshotHeader{Format: format, CommandSet: set}
	}
	changed := proto.CloneOf(state)
	changed.RingHash++
	unsorted := newWorld(t, "n1", "n2").state
	unsorted = proto.CloneOf(unsorted)
	unsorted.Nodes[0], unsorted.Nodes[1] = unsorted.Nodes[1], unsorted.Nodes[0]
	heavy := proto.CloneOf(state)
	heavy.Nodes[0].Weight = 4_000_000_000
	dense := proto.CloneOf(state)
	dense.Config.PointsPerWeight_100, dense.Nodes[0].Weight = 10_000, 10_000
	dense.Config.MaxPoints = 1000
	for what, c := range map[string]struct {
		file []byte
		want string
	}{
		"another file":   {[]byte("PK\x03\x04 and so on"), "not a snapshot"},
		"newer format":   {sealed(t, func(r *recordWriter) { r.writeRecord(kindHeader, header(2, 1)) }), "newer hawser"},
		"newer commands": {sealed(t, func(r *recordWriter) { r.writeRecord(kindHeader, header(1, CommandSet+1)) }), "newer hawser"},
		"no header":      {sealed(t, func(r *recordWriter) { r.writeRecord(kindBase, state) }), "missing header"},
		"no base":        {sealed(t, func(r *recordWriter) { r.writeRecord(kindHeader, header(1, 1)); r.writeRecord(kindNode, node("n1")) }), "missing base"},
		"unknown record": {sealed(t, func(r *recordWriter) {
			r.writeRecord(kindHeader, header(1, 1))
			r.writeRecord(kindBase, state)
			r.writeRecord(99, state)
		}), "kind 99"},
		"another ring":    {snapshot(t, changed), "ring_hash"},
		"unsorted nodes":  {snapshot(t, unsorted), "not sorted"},
		"weight too high": {snapshot(t, heavy), "weight 4000000000"},
		"too many points": {snapshot(t, dense), "1000000 points, which exceeds its max_points (1000)"},
		"no cluster":      {snapshot(t, &clusterv1.State{Nodes: []*clusterv1.Node{node("n1")}}), "truncated"},
	} {
		if _, err := ReadSnapshot(bytes.NewReader(c.file)); err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s: got %v, want it to say %q", what, err, c.want)
		}
	}
}

// failing is a writer that fails after accepting a few bytes.
type failing struct{ room int }

var errFull = errors.New("disk is full")

func (f *failing) Write(b []byte) (int, error) {
	if len(b) > f.room {
		return 0, errFull
	}
	f.room -= len(b)
	return len(b), nil
}

func TestSnapshotWriteError(t *testing.T) {
	s := randomWorld(t, seeded(t), 40).state
	for _, room := range []int{0, len(snapshot(t, s)) - 1} {
		if err := WriteSnapshot(&failing{room}, s); !errors.Is(err, errFull) {
			t.Errorf("room for %d bytes: got %v, want %v", room, err, errFull)
		}
	}
}

// TestLengthIsNotTrusted verifies that a tiny file that claims a 16 MiB record does not
// cause a 16 MiB allocation.
func TestLengthIsNotTrusted(t *testing.T) {
	file := append([]byte(magic), byte(kindHeader), 0xff, 0xff, 0xff, 0x07)
	allocated := testing.AllocsPerRun(1, func() {
		if _, err := ReadSnapshot(bytes.NewReader(file)); !errors.Is(err, ErrCorrupt) {
			t.Errorf("got %v, want ErrCorrupt", err)
		}
	})
	if allocated > 100 {
		t.Errorf("got %v allocations", allocated)
	}
	file = append([]byte(magic), byte(kindHeader), 0xff, 0xff, 0xff, 0xff, 0x7f)
	if _, err := ReadSnapshot(bytes.NewReader(file)); err == nil || !strings.Contains(err.Error(), "record too large") {
		t.Errorf("got %v, want the limit", err)
	}
}

// FuzzReadSnapshot verifies that arbitrary input is either accepted or rejected with an
// error. An accepted state must be unchanged after it is written and read again. The
// checksum is repaired first, because otherwise it would reject nearly all inputs.
func FuzzReadSnapshot(f *testing.F) {
	f.Add(snapshot(f, goldenWorld(f).state))
	f.Add(snapshot(f, &clusterv1.State{}))
	f.Add([]byte(magic))
	f.Fuzz(func(t *testing.T, b []byte) {
		if len(b) > 8 {
			body := b[:len(b)-8]
			b = fmt.Append(bytes.Clone(body), string(checksum(xxhash.Sum64(body))))
		}
		s, err := ReadSnapshot(bytes.NewReader(b))
		if err != nil {
			return
		}
		again, err := ReadSnapshot(bytes.NewReader(snapshot(t, s)))
		if err != nil || !proto.Equal(again, s) {
			t.Fatalf("got %v, %v, want %v", again, err, s)
		}
		NewView(s).Place("acme", "s1", nil)
	})
}
