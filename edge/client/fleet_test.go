package client

import (
	"bufio"
	"context"
	"fmt"
	"math/rand/v2"
	"net"
	"net/http"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/lxzan/gws"

	clientv1 "hawser/proto/client/v1"
	"hawser/proto/codec"
)

// fleet is a fake cluster with one history and one session, which is enough to move a
// client between nodes. Each node responds in order, but with random delays.
type fleet struct {
	t     *testing.T
	codec codec.Protocol

	mu         sync.Mutex
	random     *rand.Rand              // guarded by mu
	log        []*clientv1.Publication // guarded by mu; publications of all channels, in one sequence
	conns      map[string]*fleetConn   // guarded by mu; by node; at most one per node is asked to move
	generation int                     // guarded by mu; generation of the newest connection
	done       map[string]int          // guarded by mu; number of times each payload was published
	all        []*fleetConn            // guarded by mu
	superseded int                     // guarded by mu; commands rejected because of a newer connection

	// intercept, if not nil, is called with mu held for each command on the newest
	// connection. It reports whether it handled the command.
	intercept func(*fleetConn, *clientv1.ClientMessage) bool
}

// fleetConn is one connection to a fleet. Its write goroutine sends the queued messages
// after a delay.
type fleetConn struct {
	gws.BuiltinEventHandler
	fleet *fleet
	node  string
	ws    *gws.Conn
	lag   time.Duration

	line       chan []byte     // queue for the write goroutine; closed by OnClose with fleet.mu held
	subs       map[string]bool // guarded by fleet.mu
	generation int             // guarded by fleet.mu
	gone       bool            // guarded by fleet.mu
}

func newFleet(t *testing.T, p Protocol, seed uint64) *fleet {
	return &fleet{t: t, codec: p.codec(), random: rand.New(rand.NewPCG(seed, 1)),
		conns: make(map[string]*fleetConn), done: make(map[string]int)}
}

func (f *fleet) dial(_ context.Context, _, addr string) (net.Conn, error) {
	ours, theirs := net.Pipe()
	f.mu.Lock()
	c := &fleetConn{fleet: f, node: addr, lag: time.Duration(f.random.IntN(5)) * time.Millisecond,
		line: make(chan []byte, 1<<14), subs: make(map[string]bool)}
	f.mu.Unlock()
	go c.serve(theirs) // exits when the pipe closes
	return ours, nil
}

func (c *fleetConn) serve(conn net.Conn) {
	br := bufio.NewReader(conn)
	request, err := http.ReadRequest(br)
	if err != nil {
		_ = conn.Close()
		return
	}
	upgrader := gws.NewUpgrader(c, &gws.ServerOption{SubProtocols: []string{string(Proto), string(JSON)}})
	if c.ws, err = upgrader.UpgradeFromConn(conn, br, request); err != nil {
		return
	}
	go c.write() // exits when c.line is closed
	c.ws.ReadLoop()
}

func (c *fleetConn) OnClose(*gws.Conn, error) {
	c.fleet.mu.Lock()
	defer c.fleet.mu.Unlock()
	if c.fleet.conns[c.node] == c {
		delete(c.fleet.conns, c.node)
	}
	c.gone = true
	close(c.line)
}

func (c *fleetConn) write() {
	opcode := gws.OpcodeBinary
	if c.fleet.codec.Text() {
		opcode = gws.OpcodeText
	}
	for frame := range c.line {
		if c.lag > 0 {
			<-time.After(c.lag)
		}
		_ = c.ws.WriteMessage(opcode, frame)
	}
}

// send queues a message. The caller must hold fleet.mu.
func (c *fleetConn) send(m *clientv1.ServerMessage) {
	if !c.gone {
		c.line <- codec.AppendServer(nil, c.fleet.codec, m)
	}
}

func (c *fleetConn) OnMessage(_ *gws.Conn, frame *gws.Message) {
	messages, err := codec.DecodeClient(c.fleet.codec, frame.Bytes())
	if err != nil {
		c.fleet.t.Errorf("cannot decode: %v", err)
	}
	c.fleet.mu.Lock()
	defer c.fleet.mu.Unlock()
	for _, m := range messages {
		c.fleet.command(c, m)
	}
}

// command handles a client's command. The caller must hold mu.
func (f *fleet) command(c *fleetConn, m *clientv1.ClientMessage) {
	if f.intercept != nil && m.GetConnect() == nil && c.generation == f.generation && f.intercept(c, m) {
		return
	}
	answer := &clientv1.ServerMessage{Id: m.Id}
	switch body := m.Body.(type) {
	case *clientv1.ClientMessage_Connect:
		f.connect(c, m.Id, body.Connect.ResumeToken)
		return
	case *clientv1.ClientMessage_Subscribe:
		if c.generation == f.generation {
			f.subscribe(c, m.Id, body.Subscribe)
			return
		}
	case *clientv1.ClientMessage_Publish:
		if c.generation == f.generation {
			f.done[string(body.Publish.Data)]++
			answer.Body = &clientv1.ServerMessage_Published{Published: &clientv1.Published{}}
		}
	}
	if answer.Body == nil {
		f.superseded++
		answer.Body = &clientv1.ServerMessage_Error{
			Error: &clientv1.Error{Code: 409, Message: "superseded", Temporary: true},
		}
	}
	c.send(answer)
}

// connect gives the session to c, which becomes the newest connection. The caller must hold
// mu.
func (f *fleet) connect(c *fleetConn, id uint32, token string) {
	f.generation++
	c.generation = f.generation
	f.conns[c.node] = c
	f.all = append(f.all, c)
	c.send(&clientv1.ServerMessage{Id: id, Body: &clientv1.ServerMessage_Connected{Connected: &clientv1.Connected{
		Session: "s1", ResumeToken: "r" + strconv.Itoa(f.generation), Node: c.node, Resumed: token != ""}}})
}

// subscribe handles a subscribe command. The caller must hold mu.
func (f *fleet) subscribe(c *fleetConn, id uint32, m *clientv1.Subscribe) {
	c.subs[m.Channel] = true
	answer := &clientv1.Subscribed{Channel: m.Channel, Recoverable: true, Recovered: m.Since != nil,
		Position: &clientv1.Position{Incarnation: "i1", Seq: uint64(len(f.log))}}
	if m.Since != nil {
		answer.Position = m.Since
	}
	c.send(&clientv1.ServerMessage{Id: id, Body: &clientv1.ServerMessage_Subscribed{Subscribed: answer}})
	for _, p := range f.log[answer.Position.Seq:] {
		if p.Channel == m.Channel {
			c.send(&clientv1.ServerMessage{Body: &clientv1.ServerMessage_Publication{Publication: p}})
		}
	}
}

// disturb asks the newest connection to move to another node. If cut is true, it closes the
// connection instead.
func (f *fleet) disturb(cut bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, c := range f.conns {
		switch {
		case c.generation != f.generation:
		case cut:
			_ = c.ws.NetConn().Close()
		default:
			node := fmt.Sprintf("n%d.test:80", f.random.IntN(3))
			c.send(&clientv1.ServerMessage{Body: &clientv1.ServerMessage_Move{Move: &clientv1.Move{
				Url: "ws://" + node, Node: node, WithinMs: 5000, Reason: "drain"}}})
		}
	}
}
