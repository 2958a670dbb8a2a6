package network

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"io"
	"net"
	"net/http"
	"os"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
	"github.com/lxzan/gws"
)

// layer lets Raft's network transport run on a simulated host.
type layer struct {
	net.Listener
	host *Host
}

func (l layer) Dial(address raft.ServerAddress, timeout time.Duration) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	return l.host.DialContext(ctx, "tcp", string(address))
}

// voter is a Raft server whose state is the number of commands that it has applied.
type voter struct {
	*raft.Raft
	host      *Host
	transport *raft.NetworkTransport
	applied   chan string // never closed
}

func (v *voter) Apply(l *raft.Log) any               { v.applied <- string(l.Data); return nil }
func (v *voter) Snapshot() (raft.FSMSnapshot, error) { return nil, errors.New("none") }
func (v *voter) Restore(io.ReadCloser) error         { return errors.New("none") }
func (v *voter) log() (all []string)                 { return drain(v.applied) }
func drain(c chan string) (all []string) {
	for {
		select {
		case s := <-c:
			all = append(all, s)
		default:
			return all
		}
	}
}

func newVoter(t *testing.T, h *Host, all []raft.Server) *voter {
	l, err := h.Listen("tcp", ":7000")
	if err != nil {
		t.Fatal(err)
	}
	v := &voter{host: h, applied: make(chan string, 100)}
	quiet := hclog.NewNullLogger()
	v.transport = raft.NewNetworkTransportWithConfig(&raft.NetworkTransportConfig{Stream: layer{l, h}, MaxPool: 3, Timeout: 10 * time.Second, Logger: quiet})
	config := raft.DefaultConfig()
	config.LocalID, config.Logger = raft.ServerID(h.Name()), quiet
	store := raft.NewInmemStore()
	snapshots := raft.NewInmemSnapshotStore()
	if err := raft.BootstrapCluster(config, store, store, snapshots, v.transport, raft.Configuration{Servers: all}); err != nil {
		t.Fatal(err)
	}
	if v.Raft, err = raft.NewRaft(config, v, store, store, snapshots, v.transport); err != nil {
		t.Fatal(err)
	}
	return v
}

// TestRaft verifies that three real Raft voters elect a leader and replace it when it is
// cut off. The old leader must catch up after it reconnects.
func TestRaft(t *testing.T) {
	inNetwork(t, func(t *testing.T, n *Network) {
		var servers []raft.Server
		for _, name := range []string{"a", "b", "c"} {
			servers = append(servers, raft.Server{ID: raft.ServerID(name), Address: raft.ServerAddress(n.Host(name).IP() + ":7000")})
		}
		var voters []*voter
		for _, s := range servers {
			voters = append(voters, newVoter(t, n.Host(string(s.ID)), servers))
		}
		leader := func(among []*voter) *voter {
			t.Helper()
			for range 100 {
				<-time.After(100 * time.Millisecond)
				if i := slices.IndexFunc(among, func(v *voter) bool { return v.State() == raft.Leader }); i >= 0 {
					return among[i]
				}
			}
			t.Fatal("no leader in 10 s")
			return nil
		}
		old := leader(voters)
		if err := old.Raft.Apply([]byte("one"), time.Second).Error(); err != nil {
			t.Fatal(err)
		}
		others := slices.DeleteFunc(slices.Clone(voters), func(v *voter) bool { return v == old })
		for _, o := range others {
			n.Cut(old.host.Name(), o.host.Name())
			n.Cut(o.host.Name(), old.host.Name())
		}
		if err := leader(others).Raft.Apply([]byte("two"), time.Second).Error(); err != nil {
			t.Fatal(err)
		}
		if err := old.Raft.Apply([]byte("lost"), time.Second).Error(); err == nil {
			t.Error("a leader without followers took a command")
		}
		for _, o := range others {
			n.Join(old.host.Name(), o.host.Name())
			n.Join(o.host.Name(), old.host.Name())
		}
		<-time.After(30 * time.Second)
		for _, v := range voters {
			if got := v.log(); !slices.Equal(got, []string{"one", "two"}) {
				t.Errorf("%s has applied %q", v.host.Name(), got)
			}
			if err := v.Shutdown().Error(); err != nil {
				t.Error(err)
			}
		}
		for _, v := range voters {
			v.transport.CloseStreams()
			v.transport.Close()
		}
		<-time.After(time.Minute)
	})
}

// TestTwoWriters verifies that writing to a peer that never reads fails instead of
// blocking. gws holds a lock while it writes, so a second writer waiting for that lock
// would stop virtual time.
func TestTwoWriters(t *testing.T) {
	inNetwork(t, func(t *testing.T, n *Network) {
		l, err := n.Host("server").Listen("tcp", ":80")
		if err != nil {
			t.Fatal(err)
		}
		defer l.Close()
		silent, err := n.Host("client").DialContext(t.Context(), "tcp", "server:80")
		if err != nil {
			t.Fatal(err)
		}
		defer silent.Close()
		io.WriteString(silent, "GET / HTTP/1.1\r\nHost: server\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n"+
			"Sec-WebSocket-Version: 13\r\nSec-WebSocket-Key: AAAAAAAAAAAAAAAAAAAAAA==\r\n\r\n")
		accepted, err := l.Accept()
		if err != nil {
			t.Fatal(err)
		}
		br := bufio.NewReader(accepted)
		request, err := http.ReadRequest(br)
		if err != nil {
			t.Fatal(err)
		}
		conn, err := gws.NewUpgrader(new(gws.BuiltinEventHandler), nil).UpgradeFromConn(accepted, br, request)
		if err != nil {
			t.Fatal(err)
		}
		var writers sync.WaitGroup
		message := bytes.Repeat([]byte("x"), 1<<20)
		for range 2 {
			writers.Go(func() {
				err := conn.WriteMessage(gws.OpcodeBinary, message)
				for err == nil {
					err = conn.WriteMessage(gws.OpcodeBinary, message)
				}
				if !errors.Is(err, os.ErrDeadlineExceeded) && !errors.Is(err, gws.ErrConnClosed) {
					t.Errorf("write: %v", err)
				}
			})
		}
		writers.Wait()
	})
}
