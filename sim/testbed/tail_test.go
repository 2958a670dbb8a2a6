package testbed

import (
	"strings"
	"testing"
)

func TestTail(t *testing.T) {
	var lines []string
	tail := NewTail(func(line []byte) { lines = append(lines, string(line)) })
	for _, part := range []string{"one\ntw", "o\n", strings.Repeat("x", 3*tailBytes), "\nlast\npart"} {
		if n, err := tail.Write([]byte(part)); n != len(part) || err != nil {
			t.Fatalf("write: %d, %v", n, err)
		}
	}
	if len(lines) != 4 || lines[1] != "two" || lines[3] != "last" {
		t.Errorf("got %d lines, want one, two, x… and last", len(lines))
	}
	if got := tail.String(); got != "last\npart" {
		t.Errorf("the end is %.20q, want what follows the last whole line that is too long", got)
	}
}
