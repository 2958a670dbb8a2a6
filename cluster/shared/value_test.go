package shared

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"strconv"
	"testing"

	"hawser/cluster/nodecall"
	"hawser/tests/testkit"
)

var errNegative = errors.New("negative")

// bitSets connects Values that hold a set of bits, by node ID.
type bitSets map[string]*Value[int]

func (all bitSets) open(dir, node string) (err error) {
	codec := nodecall.Codec[*int]{
		Encode: func(n *int) ([]byte, error) { return []byte(strconv.Itoa(*n)), nil },
		Decode: func(data []byte) (*int, error) {
			n, err := strconv.Atoi(string(data))
			return &n, err
		},
	}
	fetch := nodecall.Method[[]byte, *int]{Request: nodecall.Bytes, Response: codec}
	all[node], err = Open(Config[int]{
		Merge: func(own, other *int) (*int, error) {
			switch {
			case *other < 0:
				return nil, errNegative
			case *own|*other == *own:
				return own, nil
			}
			return new(*own | *other), nil
		},
		Exchange: fetch,
		Transport: func(_ context.Context, node, _ string, request []byte) ([]byte, error) {
			if all[node] == nil {
				return nil, nodecall.ErrNotServed
			}
			return fetch.Serve(request, func([]byte) (*int, error) { return all[node].Load(), nil })
		},
		File:   filepath.Join(dir, node),
		Stored: codec,
	})
	return err
}

func must(t *testing.T, errs ...error) {
	t.Helper()
	if err := errors.Join(errs...); err != nil {
		t.Fatal(err)
	}
}

// TestCopiesFollowChangesExchangesAndRestarts compares each node's copy with a model.
func TestCopiesFollowChangesExchangesAndRestarts(t *testing.T) {
	random, dir, all, want := testkit.Random(t), t.TempDir(), bitSets{}, map[string]int{}
	must(t, all.open(dir, "0"), all.open(dir, "1"), all.open(dir, "2"))
	for step := range 60 {
		node, other := strconv.Itoa(random.IntN(3)), strconv.Itoa(random.IntN(3))
		switch random.IntN(3) {
		case 0:
			want[node] |= 1 << (step / 2)
			must(t, all[node].Merge(new(1<<(step/2))))
		case 1:
			want[node] |= want[other]
			_, err := all[node].Exchange(t.Context(), other, nil)
			must(t, err)
		case 2:
			must(t, all.open(dir, node))
		}
		if got := *all[node].Load(); got != want[node] {
			t.Fatalf("step %d: node %s has %b, want %b", step, node, got, want[node])
		}
	}
}

func TestFailedExchangeChangesNothing(t *testing.T) {
	dir, all := t.TempDir(), bitSets{}
	must(t, all.open(dir, "a"), all.open(dir, "invalid"), all["a"].Merge(new(1)))
	all["invalid"].Update(func(*int) *int { return new(-1) })
	for node, want := range map[string]error{"invalid": errNegative, "older": nodecall.ErrNotServed} {
		if _, err := all["a"].Exchange(t.Context(), node, nil); !errors.Is(err, want) || *all["a"].Load() != 1 {
			t.Errorf("%s: got %v and the value %d, want %v and 1", node, err, *all["a"].Load(), want)
		}
	}
}

func TestDamagedFileIsNotReplacedUntilItIsSetAside(t *testing.T) {
	dir, all := t.TempDir(), bitSets{}
	aside := filepath.Join(dir, "kept")
	must(t, os.WriteFile(filepath.Join(dir, "a"), []byte("damaged"), 0o600), os.MkdirAll(aside, 0o700)) // the directory blocks the rename
	if err := all.open(dir, "a"); err == nil || *all["a"].Load() != 0 {
		t.Fatalf("got %v and the value %d from a damaged file", err, *all["a"].Load())
	}
	v := all["a"]
	v.SetAside(aside)
	if must(t, v.Merge(new(1))); v.SaveError() == nil || *v.Load() != 1 {
		t.Fatalf("got the value %d and the save error %v, want 1 and an error", *v.Load(), v.SaveError())
	}
	must(t, os.Remove(aside))
	v.RetrySave()
	kept, err := os.ReadFile(aside)
	if must(t, err, v.SaveError(), all.open(dir, "a")); string(kept) != "damaged" || *all["a"].Load() != 1 {
		t.Errorf("kept %q and restored %d, want the damaged file and 1", kept, *all["a"].Load())
	}
}
