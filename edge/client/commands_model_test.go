package client

import (
	"bufio"
	"cmp"
	"context"
	"math/rand/v2"
	"net"
	"net/http"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/lxzan/gws"

	clientv1 "hawser/proto/client/v1"
	"hawser/proto/codec"
)

// modelServer executes the numbered commands of one client after random delays, and rejects some of them.
// A token has the form "user/grant", and only the newest grant allows writes.
type modelServer struct {
	mu      sync.Mutex
	random  *rand.Rand
	user    string // for whom tokens are issued
	grant   int
	newest  *modelConn // the other connections are fenced
	writers map[string]uint32
	effects []modelEffect
}

// modelEffect records that a command has taken effect.
type modelEffect struct {
	number        int
	user, channel string
}

type modelConn struct {
	gws.BuiltinEventHandler
	server      *modelServer
	ws          *gws.Conn
	inbox       chan *clientv1.ClientMessage // closed when the connection has ended
	user, grant string                       // guarded by server.mu
}

func (s *modelServer) token(context.Context, TokenReason) (string, error) {
	s.delay()
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.user + "/" + strconv.Itoa(s.grant), nil
}

func (s *modelServer) delay() {
	s.mu.Lock()
	d := time.Duration(s.random.IntN(10)) * time.Millisecond
	s.mu.Unlock()
	<-time.After(d)
}

func (s *modelServer) dial(context.Context, string, string) (net.Conn, error) {
	ours, theirs := net.Pipe()
	go func() { // exits when the pipe closes
		defer theirs.Close()
		br, conn := bufio.NewReader(theirs), &modelConn{server: s, inbox: make(chan *clientv1.ClientMessage, 1000)}
		request, err := http.ReadRequest(br)
		if err != nil {
			return
		}
		upgrader := gws.NewUpgrader(conn, &gws.ServerOption{SubProtocols: []string{string(Proto)}})
		if conn.ws, err = upgrader.UpgradeFromConn(theirs, br, request); err == nil {
			go conn.work()
			conn.ws.ReadLoop()
			close(conn.inbox)
		}
	}()
	return ours, nil
}

func (c *modelConn) OnMessage(_ *gws.Conn, frame *gws.Message) {
	messages, _ := codec.DecodeClient(codec.Proto, frame.Bytes())
	for _, m := range messages {
		c.inbox <- m
	}
}

// work executes the commands that have arrived, even after the connection has ended.
func (c *modelConn) work() {
	for m := range c.inbox {
		c.server.delay()
		answer := c.execute(m)
		answer.Id = m.Id
		c.write(answer)
	}
}

func (c *modelConn) write(m *clientv1.ServerMessage) {
	_ = c.ws.WriteMessage(gws.OpcodeBinary, codec.AppendServer(nil, codec.Proto, m))
}

func (c *modelConn) execute(m *clientv1.ClientMessage) *clientv1.ServerMessage {
	s := c.server
	s.mu.Lock()
	defer s.mu.Unlock()
	switch {
	case m.GetConnect() != nil:
		c.user, c.grant, _ = strings.Cut(m.GetConnect().Token, "/")
		s.newest = c
		return &clientv1.ServerMessage{Body: &clientv1.ServerMessage_Connected{Connected: &clientv1.Connected{Session: c.user, User: c.user,
			ResumeToken: c.user, Resumed: m.GetConnect().ResumeToken == c.user, Limits: &clientv1.Limits{NumberedUpdates: true}}}}
	case c != s.newest:
		return errorAnswer(&clientv1.Error{Code: 409, Temporary: true})
	case m.GetRefresh() != nil:
		user, grant, _ := strings.Cut(m.GetRefresh().Token, "/")
		if user != c.user {
			return errorAnswer(&clientv1.Error{Code: 403})
		}
		c.grant = grant
		return &clientv1.ServerMessage{Body: &clientv1.ServerMessage_Refreshed{Refreshed: new(clientv1.Refreshed)}}
	case s.random.IntN(12) == 0:
		return errorAnswer(&clientv1.Error{Code: 429, Temporary: true})
	case m.GetRpc() == nil && c.grant != strconv.Itoa(s.grant):
		return errorAnswer(&clientv1.Error{Code: 403})
	case m.GetUpdate() != nil:
		return c.update(m.GetUpdate())
	}
	c.record(channelOf(m), cmp.Or(string(m.GetPublish().GetData()), string(m.GetRpc().GetData())))
	return &clientv1.ServerMessage{Body: &clientv1.ServerMessage_Published{Published: new(clientv1.Published)}}
}

func (c *modelConn) update(u *clientv1.Update) *clientv1.ServerMessage {
	writer := c.user + u.Channel + u.Writer
	switch last := c.server.writers[writer]; {
	case u.Number <= last:
	case u.After > last:
		return errorAnswer(&clientv1.Error{Code: 425, Temporary: true})
	default:
		c.server.writers[writer] = u.Number
		c.record(u.Channel, string(u.Ops[0].Data))
	}
	return &clientv1.ServerMessage{Body: &clientv1.ServerMessage_Updated{Updated: &clientv1.Updated{Numbered: true}}}
}

func (c *modelConn) record(channel, data string) {
	number, _ := strconv.Atoi(data)
	c.server.effects = append(c.server.effects, modelEffect{number, c.user, channel})
}
