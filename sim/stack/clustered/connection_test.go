//go:build slow

package clustered

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"hawser/edge/frame"
	clientv1 "hawser/proto/client/v1"
	"hawser/proto/codec"
	"hawser/proto/support/ticks"
	"hawser/sim/testbed/wsclient"
)

// A connection subscribes to many channels in hawser's protocol, and passes what it receives to the record.
type connection struct {
	record  *record
	raw     wsclient.Raw
	cursors []*cursor
	byName  map[string]*cursor

	// Guarded by record.mu.
	isConnected bool
	pending     map[*cursor]bool // the subscriptions that are requested or active
	refusal     error            // the last error response
}

// firstSubscribeID is the ID of the command that subscribes the first cursor.
const firstSubscribeID = 2

// follow resumes the cursors on a node, and repeats the subscriptions that fail. It calls isDone at short intervals.
// It returns an error if the connection ends before isDone has returned true.
func (r *storageRun) follow(ctx context.Context, m *member, cursors []*cursor, isDone func(*connection) bool) error {
	process := m.process.Load()
	c, err := r.connect(ctx, m, cursors)
	if err != nil {
		return err
	}
	var readErr error
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		readErr = c.readLoop()
	}()
	defer func() {
		c.raw.Conn.Close()
		<-ended
		c.markOffline("")
	}()
	for {
		if !ticks.Sleep(ctx, pollInterval) {
			return ctx.Err()
		}
		select {
		case <-ended:
			return readErr
		default:
		}
		if m.process.Load() != process {
			return errors.New("the node has stopped") // a machine without power does not close the connection
		}
		if isDone(c) {
			return nil
		}
		unlock := c.record.lock()
		err := c.subscribe()
		unlock()
		if err != nil {
			return err
		}
	}
}

func (r *storageRun) connect(ctx context.Context, m *member, cursors []*cursor) (*connection, error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	socket, err := r.net.Host("clients").DialContext(ctx, "tcp", m.Host.IP()+edgePort)
	if err != nil {
		return nil, err
	}
	c := &connection{
		record:  r.record,
		raw:     wsclient.Raw{Conn: socket},
		cursors: cursors,
		byName:  map[string]*cursor{},
		pending: map[*cursor]bool{},
	}
	for _, cursor := range cursors {
		c.byName[cursor.channel.name] = cursor
	}
	c.markOffline(m.id)
	request := strings.NewReplacer("/ws/demo", "/ws/"+tenant, codec.JSON.Subprotocol(), codec.Proto.Subprotocol()).
		Replace(wsclient.Handshake(m.id, ""))
	err = errors.Join(
		socket.SetDeadline(time.Now().Add(requestTimeout)),
		c.raw.FinishHandshake(request),
		c.send(&clientv1.ClientMessage{Id: 1, Body: &clientv1.ClientMessage_Connect{Connect: &clientv1.Connect{}}}),
		socket.SetDeadline(time.Time{}),
	)
	if err != nil {
		socket.Close()
		return nil, err
	}
	return c, nil
}

// markOffline records that no cursor is subscribed. A node other than "" replaces the one that violations name.
func (c *connection) markOffline(node string) {
	defer c.record.lock()()
	for _, cursor := range c.cursors {
		cursor.isSubscribed = false
		if node != "" {
			cursor.node = node
		}
	}
}

func (c *connection) send(m *clientv1.ClientMessage) error {
	return c.raw.WriteFrame(frame.Binary, codec.AppendClient(nil, codec.Proto, m))
}

// subscribe requests the subscriptions that are not pending. The caller holds record.mu.
func (c *connection) subscribe() error {
	for i, cursor := range c.cursors {
		if !c.isConnected || c.pending[cursor] || cursor.awaitsPurge && cursor.purge == cursor.channel.lastPurge {
			continue
		}
		c.pending[cursor], cursor.awaitsPurge, cursor.purge = true, false, cursor.channel.lastPurge
		command := &clientv1.Subscribe{Channel: cursor.channel.name}
		if cursor.at.epoch != "" {
			command.Since = &clientv1.Position{Incarnation: cursor.at.epoch, Seq: cursor.at.seq}
		} else if cursor.channel.kind == keptKind {
			command.Recover = "latest"
		}
		err := c.send(&clientv1.ClientMessage{
			Id:   uint32(firstSubscribeID + i),
			Body: &clientv1.ClientMessage_Subscribe{Subscribe: command},
		})
		if err != nil {
			return err
		}
	}
	return nil
}

func (c *connection) readLoop() error {
	for {
		op, payload, err := c.raw.ReadFrame()
		switch {
		case err != nil:
		case op == frame.Ping:
			err = c.raw.WriteFrame(frame.Pong, payload)
		case op == frame.Close:
			err = fmt.Errorf("the node has closed the connection: %q", payload)
		default:
			err = c.handleFrame(payload)
		}
		if err != nil {
			return err
		}
	}
}

func (c *connection) handleFrame(payload []byte) error {
	defer c.record.lock()()
	messages, err := codec.DecodeServer(codec.Proto, payload)
	for _, m := range messages {
		name := cmp.Or(m.GetSubscribed().GetChannel(), m.GetPublication().GetChannel(), m.GetState().GetChannel())
		if cursor := c.byName[name]; cursor != nil && cursor.channel.isPurgeable {
			c.record.handlePurgeable(cursor, m)
			continue
		}
		switch body := m.Body.(type) {
		case *clientv1.ServerMessage_Connected:
			c.isConnected = true
			err = errors.Join(err, c.subscribe())
		case *clientv1.ServerMessage_Subscribed:
			if !body.Subscribed.State {
				c.record.handleSubscribed(c.byName[body.Subscribed.Channel], body.Subscribed)
			}
		case *clientv1.ServerMessage_Publication:
			c.record.handlePublication(c.byName[body.Publication.Channel], body.Publication)
		case *clientv1.ServerMessage_State:
			c.record.handleState(c.byName[body.State.Channel], body.State)
		case *clientv1.ServerMessage_Unsubscribed:
			c.handleRefusal(c.byName[body.Unsubscribed.Channel], body.Unsubscribed.Error)
		case *clientv1.ServerMessage_Error:
			if m.Id < firstSubscribeID {
				return fmt.Errorf("the node has refused the connection: %s", body.Error.Message)
			}
			c.handleRefusal(c.cursors[m.Id-firstSubscribeID], body.Error)
		case *clientv1.ServerMessage_Move:
			if body.Move.Reason == "drain" { // otherwise, the client stays to check the node that has fallen behind
				return errors.New("the node is draining")
			}
		}
	}
	return err
}

func (c *connection) handleRefusal(cursor *cursor, reason *clientv1.Error) {
	cursor.isSubscribed, c.pending[cursor] = false, false
	c.refusal = fmt.Errorf("%s: %s", cursor.channel.name, reason.GetMessage())
	if !reason.GetTemporary() {
		c.record.ledger.Report("P15", "%v has lost its subscription permanently: %v", cursor, reason)
	}
}
