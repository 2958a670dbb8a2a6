package node

import (
	"errors"
	"slices"
	"testing"
)

// TestPartOrder checks that only opened parts are closed, in reverse order, and that parts
// with closeLate are closed last.
func TestPartOrder(t *testing.T) {
	errOpen := errors.New("cannot open")
	for failing, want := range map[string][]string{
		"":         {"journal", "presence", "fabric", "actors", "cluster"},
		"journal":  {"presence", "fabric", "actors", "cluster"},
		"actors":   {"presence", "fabric", "cluster"},
		"presence": {"fabric", "cluster"},
		"cluster":  {"fabric"},
		"fabric":   nil,
	} {
		var parts []part
		var closed []string
		for _, name := range []string{"fabric", "cluster", "presence", "actors", "journal"} {
			parts = append(parts, part{
				open: func() error {
					if name == failing {
						return errOpen
					}
					return nil
				},
				close:     func() { closed = append(closed, name) },
				closeLate: name == "cluster" || name == "actors",
			})
		}
		err := runWithParts(parts, func() error { return nil })
		if errors.Is(err, errOpen) != (failing != "") || !slices.Equal(closed, want) {
			t.Errorf("failing part %q: closed %v with error %v, want %v", failing, closed, err, want)
		}
	}
}

func TestPartsCloseAfterPanic(t *testing.T) {
	closed := false
	defer func() {
		if recover() == nil || !closed {
			t.Errorf("first part closed: %v; want it closed and the panic passed on", closed)
		}
	}()
	_ = runWithParts([]part{
		{open: func() error { return nil }, close: func() { closed = true }},
		{open: func() error { panic("cannot open") }},
	}, nil)
}
