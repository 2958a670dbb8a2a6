package freeport

import (
	"net"
	"strings"
	"testing"
)

func TestHold(t *testing.T) {
	seen := map[string]bool{}
	for range 50 {
		l, err := Hold("127.0.0.1")
		if err != nil {
			t.Fatal(err)
		}
		defer l.Close()
		if at := l.Addr().(*net.TCPAddr).Port; at < first || at > last || seen[l.Addr().String()] {
			t.Errorf("got port %d, want a new one from %d to %d", at, first, last)
		}
		seen[l.Addr().String()] = true
	}
	if _, err := Hold("192.0.2.1"); err == nil || !strings.Contains(err.Error(), "192.0.2.1") {
		t.Errorf("an address of another machine: got %v", err)
	}
}

func TestReservation(t *testing.T) {
	var r Reservation
	one, err := r.Pick("127.0.0.1")
	if err != nil {
		t.Fatal(err)
	}
	if err := r.Take(one); err == nil {
		t.Errorf("%s was taken twice", one)
	}
	r.Release()
	if err := r.Take(one); err != nil {
		t.Errorf("after Release: %v", err)
	}
	r.Release()
}
