package placement

import (
	"net"
	"sync"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"hawser/proto/support/ticks"
	"hawser/tests/testkit"
)

// TestBeats verifies that a Raft heartbeat is delayed until the shared tick, unless the delay
// would endanger the lease. Other requests must not be delayed.
func TestBeats(t *testing.T) {
	beat := raft.AppendEntriesRequest{Term: 1}
	probe := raft.AppendEntriesRequest{Term: 1, PrevLogEntry: 5, PrevLogTerm: 1}
	for _, tt := range []struct {
		name         string
		lease, after time.Duration // the after field is the time since the last heartbeat, which was sent on a tick
		args         raft.AppendEntriesRequest
		want         time.Duration
	}{
		{"fast follower", 400 * time.Millisecond, 80 * time.Millisecond, beat, 120 * time.Millisecond},
		{"slow follower", 400 * time.Millisecond, 290 * time.Millisecond, beat, 0},
		{"short lease", 80 * time.Millisecond, 30 * time.Millisecond, beat, 0},
		{"long lease", 4 * time.Second, time.Millisecond, beat, 199 * time.Millisecond},
		{"entries", 400 * time.Millisecond, 80 * time.Millisecond, probe, 0},
	} {
		t.Run(tt.name, func(t *testing.T) {
			testkit.Bubble(t, func(t *testing.T) {
				wire := raft.NewNetworkTransportWithConfig(&raft.NetworkTransportConfig{Stream: nowhere{}, Timeout: time.Second})
				defer wire.Close()
				transport := heartbeatTransport{NetworkTransport: wire, lease: tt.lease, sent: new(sync.Map)}
				send := func(args *raft.AppendEntriesRequest) {
					if err := transport.AppendEntries("b", "b", args, new(raft.AppendEntriesResponse)); err == nil {
						t.Error("a request reached nobody without an error")
					}
				}
				<-time.After(ticks.Within(ticks.Step))
				send(&beat)
				<-time.After(tt.after)
				began := time.Now()
				send(&tt.args)
				if got := time.Since(began); got != tt.want {
					t.Errorf("it waited %v, want %v", got, tt.want)
				}
			})
		})
	}
}

// nowhere is a raft.StreamLayer that has no network.
type nowhere struct{ net.Listener }

func (nowhere) Accept() (net.Conn, error)                                { return nil, net.ErrClosed }
func (nowhere) Close() error                                             { return nil }
func (nowhere) Addr() net.Addr                                           { return new(net.TCPAddr) }
func (nowhere) Dial(raft.ServerAddress, time.Duration) (net.Conn, error) { return nil, net.ErrClosed }
