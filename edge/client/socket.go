package client

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/lxzan/gws"

	clientv1 "hawser/proto/client/v1"

	"hawser/proto/cause"
	"hawser/proto/codec"
)

// answer is the callback for a command. It is called once with the server's response or the
// error that ended the connection. For a streaming RPC, it is called for each response. It
// runs on readLoop or the session goroutine and must not block.
type answer func(*clientv1.ServerMessage, error)

// socket is a single WebSocket connection. It runs two goroutines, readLoop and writeLoop.
type socket struct {
	numbered  atomic.Bool        // see limits
	refreshes chan time.Duration // receives the delay until each new token is refreshed; capacity 1, never closed
	token     string             // the token that the server has accepted; guarded by renewals.slot once the socket is connected

	gws.BuiltinEventHandler

	// These fields do not change after the socket is opened.
	attempt   int // sequence number of the connection attempt that opened the socket
	place     target
	arrival   arrival       // zero unless the socket was opened to move to another node
	streams   bool          // uses HTTP streaming instead of a real WebSocket
	announced chan struct{} // nil unless commands are pipelined; closed once the client has reported the Connected state
	ws        *gws.Conn
	wire      *wire
	codec     codec.Protocol
	onPush    func(*clientv1.ServerMessage)  // called on readLoop for each message that is not a response
	onRoom    func()                         // called on writeLoop when the socket is no longer congested
	explain   func(*socket) *DisconnectError // called on readLoop to get the error for pending commands
	out       chan []byte                    // encoded commands for writeLoop; never closed
	pingTimer *time.Timer                    // fires when writeLoop should check whether to ping the server
	ended     chan struct{}                  // closed by readLoop after it sets the err field
	quit      chan struct{}                  // closed by unblockReadLoop
	nudge     chan struct{}                  // capacity 1; wakes the session goroutine; never closed
	drained   chan struct{}                  // closed once the socket rejects new commands and has no pending ones
	loops     sync.WaitGroup
	quitOnce  sync.Once
	dryOnce   sync.Once // ensures that the drained channel is closed only once

	// Owned by readLoop.
	disconnect *clientv1.Disconnect // the server's disconnect message, if any
	refused    *DisconnectError     // set if the client closed the socket because of an invalid message
	greeted    bool                 // the server has accepted the connect command
	tooLong    bool                 // the server closed the socket because a message was too large

	// Owned by writeLoop.
	unpingedRead int64 // reads with an earlier wire.readStart already have their pong timeout
	pingedParts  int64 // wire.parts at the last ping during a long message

	hungUp    atomic.Bool  // closeGracefully has been called
	congested atomic.Bool  // trySend has found the "out" channel full
	frames    atomic.Int64 // data frames received
	mute      atomic.Bool  // the client closed the socket because it did not respond to a ping
	lastID    atomic.Uint32
	ping      atomic.Int64 // idle time before a ping, in nanoseconds; 0 disables pings
	pong      atomic.Int64 // pong timeout, in nanoseconds

	isSuccessor bool // replaces a stalled socket without a state change; set while the session goroutine awaits its Established event

	mu             sync.Mutex
	waiting        map[uint32]sent  // guarded by mu; pending commands; nil after the socket ends
	leaving        bool             // guarded by mu; the socket is draining and rejects new commands
	messageBytes   int              // guarded by mu; the server's message size limit; 0 if unknown
	pace           pace             // guarded by mu
	limitsReported bool             // guarded by mu; the server reported its limits
	refusedBytes   int              // guarded by mu; size of the message that the server rejected as too large
	err            *DisconnectError // set by readLoop before it closes the "ended" channel

	own            [ownKinds]int           // guarded by Client.mu; number of internal commands in flight, by kind
	phases         map[*Subscription]phase // guarded by Client.mu; a subscription without an entry is in the idle phase
	presencePhases map[*Subscription]phase // guarded by Client.mu; status of each member list request
	era            int                     // guarded by Client.mu; Client.era when the socket connected
	isRefreshing   bool                    // guarded by Client.mu; the application's commands wait for the response to refresh
	isStalled      bool                    // guarded by Client.mu; the client has begun to replace the socket, because its pong is late
	isRestoring    bool                    // guarded by Client.mu; the application's commands wait for restoreSubscriptions
	health         Degraded                // guarded by Client.mu; the node's last reported status
	tokenExpires   time.Time               // guarded by Client.mu; when the accepted token expires; zero if it does not
}

// start launches readLoop and writeLoop after the handshake.
func (s *socket) start() {
	s.loops.Go(s.readLoop)
	s.loops.Go(s.writeLoop)
}

// wait blocks until readLoop and writeLoop have exited.
func (s *socket) wait() { s.loops.Wait() }

// hasEnded reports whether the connection has ended.
func (s *socket) hasEnded() bool {
	select {
	case <-s.ended:
		return true
	default:
		return false
	}
}

// cancelPending stops waiting for the response to a command. It reports whether the command was
// still pending.
func (s *socket) cancelPending(id uint32) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	_, ok := s.waiting[id]
	s.removePending(id)
	return ok
}

// removePending removes a command from the set of commands that await a response. If the
// socket is draining and no commands remain, it closes the s.drained channel. The caller
// must hold s.mu.
func (s *socket) removePending(id uint32) {
	delete(s.waiting, id)
	if s.leaving && len(s.waiting) == 0 {
		s.dryOnce.Do(func() { close(s.drained) })
	}
}

// drain makes the socket reject new commands with errUnsent. The returned channel is closed
// when all pending commands have completed or been canceled.
func (s *socket) drain() <-chan struct{} {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.leaving = true
	s.removePending(0) // no command has this ID
	return s.drained
}

// call sends a command and waits for its response.
func (s *socket) call(ctx context.Context, m *clientv1.ClientMessage) (*clientv1.ServerMessage, error) {
	return s.callThen(ctx, m, func() {})
}

// callThen is like call, but runs a function between sending the command and waiting.
func (s *socket) callThen(ctx context.Context, m *clientv1.ClientMessage, then func()) (*clientv1.ServerMessage, error) {
	type result struct {
		m   *clientv1.ServerMessage
		err error
	}
	results := make(chan result, 1)
	id, err := s.send(ctx, m, func(m *clientv1.ServerMessage, err error) { results <- result{m, err} })
	if err != nil {
		return nil, err
	}
	then()
	select {
	case r := <-results:
		return r.m, r.err
	case <-ctx.Done():
		s.cancelPending(id)
		return nil, context.Cause(ctx)
	}
}

// closeGracefully sends a close frame and waits for the server's close frame until the timeout
// expires. It returns after the socket has been closed.
func (s *socket) closeGracefully(code cause.Code, reason string, timeout time.Duration) {
	timer := time.AfterFunc(timeout, s.closeNow)
	defer timer.Stop()
	s.hungUp.Store(true)
	s.unblockReadLoop()
	s.wire.writeCloseFrame(code, reason)
	<-s.ended
}

// closeNow closes the socket immediately, without a close frame.
func (s *socket) closeNow() {
	s.unblockReadLoop()
	_ = s.wire.Close()
}

// unblockReadLoop unblocks readLoop if it is waiting in awaitAnnouncement.
func (s *socket) unblockReadLoop() { s.quitOnce.Do(func() { close(s.quit) }) }

// readLoop dispatches incoming messages until the connection ends, and then fails all
// pending commands.
func (s *socket) readLoop() {
	s.ws.ReadLoop() // calls OnClose before it returns
	s.closeNow()
	s.mu.Lock()
	waiting := s.waiting
	s.waiting = nil
	culprit := s.findOversized(waiting)
	s.mu.Unlock()
	err := s.explain(s)
	close(s.ended)
	for id, command := range waiting {
		if id == culprit {
			command.done(nil, tooLong(command.size, 0))
			continue
		}
		command.done(nil, err)
	}
}

// findOversized returns the ID of the command that caused the server to close the
// connection with too_big, and records the command's size. The client may send an oversized
// command if the server does not report its limits. Each large command is sent in a
// separate frame, so the largest pending command must be the cause. The result is 0 if
// there is no such command. The caller must hold s.mu.
func (s *socket) findOversized(waiting map[uint32]sent) (culprit uint32) {
	if !s.tooLong {
		return 0
	}
	for id, command := range waiting {
		if command.size > s.refusedBytes {
			culprit, s.refusedBytes = id, command.size
		}
	}
	return culprit
}

// OnPing responds to a ping from the server. It is called by gws on readLoop.
func (s *socket) OnPing(ws *gws.Conn, payload []byte) {
	_ = ws.WritePong(payload) // gws closes the connection if the write fails
}

// OnMessage decodes and dispatches the messages in a frame. It is called by gws on
// readLoop.
func (s *socket) OnMessage(_ *gws.Conn, frame *gws.Message) {
	defer frame.Close()
	s.frames.Add(1)
	if (frame.Opcode == gws.OpcodeText) != s.codec.Text() {
		s.closeForViolation(cause.WrongDataType, errors.New("wrong frame type for subprotocol "+s.codec.Subprotocol()))
		return
	}
	messages, err := decodeServer(s.codec, frame.Bytes())
	if err != nil {
		s.closeForViolation(cause.ProtocolError, err)
		return
	}
	for _, m := range messages {
		s.dispatch(m)
	}
}

// closeForViolation closes the socket because the server sent an invalid message.
func (s *socket) closeForViolation(code cause.Code, err error) {
	s.refused = newViolationError(code, err)
	s.wire.writeCloseFrame(code, code.String())
	s.closeNow()
}

func (s *socket) dispatch(m *clientv1.ServerMessage) {
	if d := m.GetDisconnect(); d != nil {
		s.disconnect = d
		return
	}
	if m.Id == 0 {
		s.onPush(m)
		return
	}
	if m.GetConnected() != nil {
		s.greeted = true
	}
	s.mu.Lock()
	command := s.waiting[m.Id]
	if !command.stream || !m.GetRpc().GetMore() {
		s.removePending(m.Id)
	}
	s.mu.Unlock()
	if command.done == nil {
		return // the caller is no longer waiting
	}
	if e := m.GetError(); e != nil {
		command.done(nil, errorFrom(e))
		return
	}
	command.done(m, nil)
	if m.GetConnected() != nil {
		s.awaitAnnouncement()
	}
}

// OnClose records why the connection ended. It is the last callback that gws makes on
// readLoop.
func (s *socket) OnClose(_ *gws.Conn, err error) {
	s.err = s.endOf(err)
	if (s.greeted || s.announced != nil) && s.err.Cause.Code == cause.TooBig && s.err.Advice == cause.Stop {
		// The standard advice for this close code is not to reconnect, because a client
		// might resend the oversized message. This client fails only the oversized call, so
		// it can safely reconnect and continue with the other calls. A node with a lower limit
		// than the previous node may also reject pipelined commands, which are sent only once.
		s.tooLong, s.err.Advice = s.greeted, cause.Retry
	}
}

// endOf determines why the connection ended. It uses the first of these sources that is
// available:
//
//   - an invalid message from the server
//   - the disconnect message
//   - a framing violation
//   - the close frame
//   - a write error
//   - the read error
func (s *socket) endOf(err error) *DisconnectError {
	if s.refused != nil {
		return s.refused
	}
	if s.disconnect != nil {
		d := disconnectErrorFromMessage(s.disconnect)
		// For a rejected handshake, the close frame repeats the reason and adds an
		// explanation.
		var closed *gws.CloseError
		if errors.As(err, &closed) && strings.HasPrefix(string(closed.Reason), d.Reason+": ") {
			d.Reason = string(closed.Reason)
		}
		return d
	}
	if v := s.wire.violation(); v != nil {
		if v.Code == cause.TooBig {
			return newViolationError(v.Code, fmt.Errorf("message from the server exceeds Config.MaxMessageBytes: %w", v))
		}
		return newViolationError(v.Code, v)
	}
	var closed *gws.CloseError
	if errors.As(err, &closed) {
		if closed.Code == 0 {
			return newDisconnectError(cause.NoStatus, "", nil)
		}
		return newDisconnectError(cause.Code(closed.Code), string(closed.Reason), nil)
	}
	if s.mute.Load() {
		return lostPeer(errStalled)
	}
	if unwritten := s.wire.writeError(); unwritten != nil {
		return lostPeer(fmt.Errorf("write: %w", unwritten))
	}
	if errors.Is(err, io.EOF) {
		err = io.ErrUnexpectedEOF // the connection ended without a close frame
	}
	return lostPeer(err)
}
