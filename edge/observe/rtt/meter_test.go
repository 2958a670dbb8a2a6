package rtt

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"hawser/edge/frame"
)

// payloadOf returns the payload that a client would echo in its pong.
func payloadOf(m *Meter) []byte {
	b := m.Ping().Bytes()
	h, size := frame.Next(b)
	return b[h.Offset:size]
}

// TestRoundTrips verifies that a pong is recorded for its group and appears only in the
// next report.
func TestRoundTrips(t *testing.T) {
	m := New()
	m.began = m.began.Add(-time.Second) // ensures that the timestamps are not zero
	a, b := m.Enter("acme", "203.0.113.9:443"), m.Enter("acme", "[2001:db8:1::1]:443")
	m.Pong(a, payloadOf(m))
	m.Pong(a, payloadOf(m))
	m.Pong(b, payloadOf(m))
	for _, forged := range [][]byte{nil, []byte("hello"), []byte("a text of another length"), {255, 0, 0, 0, 0, 0, 0, 0}, {0, 0, 255, 0, 0, 0, 0, 0}} {
		m.Pong(a, forged)
	}
	trips, opened := m.Report()
	var got []string
	for _, r := range trips {
		n := uint32(0)
		for i := 1; i < len(r.Counts); i += 2 {
			n += r.Counts[i]
		}
		got = append(got, fmt.Sprint(r.Tenant, " ", r.Network, " ", n))
	}
	if want := []string{"acme 203.0.0.0/16 2", "acme 2001:db8::/32 1"}; !slices.Equal(got, want) || opened != 2 {
		t.Errorf("got %q of %d clients, want %q of 2", got, opened, want)
	}
	if trips, opened = m.Report(); len(trips) != 0 || opened != 0 {
		t.Errorf("nothing is new: got %v, %d", trips, opened)
	}
}

// TestGroupsAreBounded verifies that clients share overflow groups once all named groups
// are in use. When small networks leave, large networks must get their own groups.
func TestGroupsAreBounded(t *testing.T) {
	m := New()
	var all []uint16
	for tenant := range 100 {
		for network := range 100 {
			all = append(all, m.Enter(fmt.Sprint("t", tenant), fmt.Sprintf("10.%d.0.1", network)))
		}
	}
	groups := m.Groups()
	others := 0
	for _, g := range groups {
		if g.Network == Other {
			others++
		}
	}
	if len(groups) != maxGroups || others != networksFrom {
		t.Fatalf("got %d groups, %d of them of other networks: want %d and %d", len(groups), others, maxGroups, networksFrom)
	}
	if last := m.groups[all[len(all)-1]].key; last != (key{Other, Other}) {
		t.Errorf("the last client is in %v", last)
	}
	for _, g := range all {
		m.Leave(g)
	}
	if left := m.Groups(); len(left) != 1 || left[0].Tenant != Other || len(m.indexes) != 0 {
		t.Errorf("%v without a client, %d with a place", left, len(m.indexes))
	}
	if g := m.groups[m.Enter("new", "10.1.0.1")].key; g != (key{"new", "10.1.0.0/16"}) {
		t.Errorf("a client that comes then is in %v", g)
	}
}

// TestAddresses verifies how addresses map to networks. An invalid address maps to Other.
func TestAddresses(t *testing.T) {
	for remote, want := range map[string]string{
		"203.0.113.9": "203.0.0.0/16", "::ffff:203.0.113.9": "203.0.0.0/16", "[fe80::1%eth0]:80": "fe80::/32",
		"": Other, "@": Other, "pipe": Other,
	} {
		if got := networkOf(remote); got != want {
			t.Errorf("%q: got %s, want %s", remote, got, want)
		}
	}
}

func BenchmarkPong(b *testing.B) {
	m := New()
	g, payload := m.Enter("acme", "203.0.113.9"), payloadOf(m)
	b.ReportAllocs()
	for b.Loop() {
		m.Pong(g, payload)
	}
}

func BenchmarkReport(b *testing.B) {
	m := New()
	for i := range 1000 {
		m.Enter("acme", fmt.Sprintf("10.%d.0.1", i%200))
	}
	payload := payloadOf(m)
	for b.Loop() {
		for g := range uint16(maxGroups) {
			m.Pong(g, payload)
		}
		m.Report()
	}
}
