package network

import (
	"context"
	"io"
	"net"
	"sync"
	"testing"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"
)

type natsDialer struct{ host *Host }

func (d natsDialer) Dial(network, address string) (net.Conn, error) {
	return d.host.DialContext(context.Background(), network, address)
}

// serveNATS starts a NATS server and connects it to the simulated listener through pipes.
func serveNATS(t *testing.T, l net.Listener) *server.Server {
	s, err := server.NewServer(&server.Options{DontListen: true, NoSigs: true, NoLog: true})
	if err != nil {
		t.Fatal(err)
	}
	s.Start()
	go func() {
		for {
			outer, err := l.Accept()
			if err != nil {
				return
			}
			inner, err := s.InProcessConn()
			if err != nil {
				t.Error(err)
				return
			}
			go func() { io.Copy(inner, outer); inner.Close() }()
			go func() { io.Copy(outer, inner); outer.Close() }()
		}
	}()
	return s
}

// TestPrompt verifies that nats.go can reconnect in virtual time. While connecting, nats.go
// holds a lock that Publish also needs. Without SetPrompt, the first Publish during a
// reconnect would stop the clock forever.
func TestPrompt(t *testing.T) {
	inNetwork(t, func(t *testing.T, n *Network) {
		host := n.Host("nats")
		host.SetPrompt(true)
		l, err := host.Listen("tcp", ":4222")
		if err != nil {
			t.Fatal(err)
		}
		s := serveNATS(t, l)
		nc, err := nats.Connect("nats://"+host.IP()+":4222", nats.SetCustomDialer(natsDialer{n.Host("a")}),
			nats.MaxReconnects(-1), nats.ReconnectWait(100*time.Millisecond))
		if err != nil {
			t.Fatal(err)
		}
		ctx, stop := context.WithCancel(t.Context())
		var publisher sync.WaitGroup
		publisher.Go(func() {
			for ctx.Err() == nil {
				nc.Publish("news", nil)
				<-time.After(7 * time.Millisecond)
			}
		})
		for i, cut := range []time.Duration{0, time.Minute} {
			if cut > 0 {
				n.Cut("a", "nats")
			}
			n.Reset(anybody)
			nc.ForceReconnect() // a reset cannot cross a cut link
			<-time.After(cut)
			n.Join("a", "nats")
			<-time.After(time.Second)
			if !nc.IsConnected() || nc.Stats().Reconnects < uint64(i+1) {
				t.Errorf("%v after a cut of %v, %d reconnects", nc.Status(), cut, nc.Stats().Reconnects)
			}
		}
		start := time.Now()
		if err := nc.Flush(); err != nil {
			t.Error(err)
		}
		wantTook(t, start, 20*time.Millisecond)
		stop()
		publisher.Wait()
		nc.Close()
		l.Close()
		s.Shutdown()
		s.WaitForShutdown()
		<-time.After(time.Minute)
	})
}
