package uplink

import (
	"bufio"
	"bytes"
	"fmt"
	"io"
	"net"
	"strings"
	"testing"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"

	"hawser/cluster/fabric/natstest"
	"hawser/tests/testkit"
)

type filteredServer struct{ *server.Server }

func (s filteredServer) InProcessConn() (net.Conn, error) {
	conn, err := s.Server.InProcessConn()
	return Filter(conn, "live."), err
}

func TestFilterKeepsSubscriptionsOutOfTheServer(t *testing.T) {
	s := natstest.RunServer(t, server.RANDOM_PORT, nil)
	nc, err := nats.Connect("", nats.InProcessServer(filteredServer{s}), nats.Timeout(testkit.Patience))
	if err != nil {
		t.Fatal(err)
	}
	defer nc.Close()
	natstest.Flush(t, nc)
	in, before := make(chan *nats.Msg, 16), s.NumSubscriptions()
	var subs []*nats.Subscription
	for i := range 1001 {
		sub, err := nc.ChanSubscribe(fmt.Sprint("live.", i%1000), in) // the first subject has two subscribers
		if err != nil {
			t.Fatal(err)
		}
		subs = append(subs, sub)
	}
	if _, err := nc.ChanSubscribe("other", in); err != nil {
		t.Fatal(err)
	}
	natstest.Flush(t, nc)
	if got := s.NumSubscriptions() - before; got != 2 {
		t.Errorf("the server has %d more subscriptions, want 2", got)
	}

	large := bytes.Repeat([]byte("MSG live.1 filter 0\r\n"), 40_000)
	publisher := natstest.Connect(t, s.ClientURL())
	exchange := func(want string, subjects ...string) {
		t.Helper()
		natstest.Flush(t, nc)
		for _, subject := range subjects {
			m := &nats.Msg{Subject: subject, Reply: "reply", Header: nats.Header{"Key": {"value"}}, Data: large}
			if err := publisher.PublishMsg(m); err != nil {
				t.Fatal(err)
			}
		}
		natstest.Flush(t, publisher)
		natstest.Flush(t, nc)
		var got []string
		for range len(in) {
			m := <-in
			if got = append(got, m.Subject); !bytes.Equal(m.Data, large) || m.Reply != "reply" || m.Header.Get("Key") != "value" {
				t.Errorf("the message on %s has changed", m.Subject)
			}
		}
		if strings.Join(got, " ") != want {
			t.Errorf("got messages on %q, want %q", got, want)
		}
	}
	exchange("live.7 other live.0 live.0", "live.7", "live.unwanted", "other", "live.0")
	for _, sub := range subs[:1000] {
		if err := sub.Unsubscribe(); err != nil {
			t.Fatal(err)
		}
	}
	exchange("live.0", "live.7", "live.0")
	if err := subs[1000].Unsubscribe(); err != nil {
		t.Fatal(err)
	}
	exchange("other", "live.0", "other")
	if got := s.NumSubscriptions() - before; got != 1 {
		t.Errorf("the server has %d more subscriptions after the last channel, want 1", got)
	}
}

func TestFilterReadsOperationsInAnyPieces(t *testing.T) {
	const (
		sent = "SUB live.a  1\r\nPUB x 14\r\nSUB live.b 2\r\n\r\nSUB live.a 1\r\nSUB live.* 3\r\nSUB live.a q 4\r\n" +
			"UNSUB 3\r\nUNSUB 1\r\nPING\r\n"
		want = "SUB live.> filter\r\nPUB x 14\r\nSUB live.b 2\r\n\r\nSUB live.* 3\r\nSUB live.a q 4\r\n" +
			"UNSUB 3\r\nUNSUB filter\r\nPING\r\n"
	)
	for size := 1; size <= len(sent); size++ {
		near, far := net.Pipe()
		go func() {
			defer near.Close()
			f := Filter(near, "live.")
			for rest := sent; rest != ""; rest = rest[min(size, len(rest)):] {
				if _, err := f.Write([]byte(rest[:min(size, len(rest))])); err != nil {
					t.Error(err)
				}
			}
		}()
		if got, err := io.ReadAll(bufio.NewReader(far)); string(got) != want || err != nil {
			t.Fatalf("pieces of %d bytes: got %q and %v, want %q", size, got, err, want)
		}
	}
}
