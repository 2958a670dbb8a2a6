package client

import (
	"context"
	"fmt"
	"time"

	"github.com/lxzan/gws"

	clientv1 "hawser/proto/client/v1"

	"hawser/proto/codec"
)

const (
	// outLen is the number of commands that may be queued for writeLoop, which is enough to
	// fill one frame. If the queue is full, the caller waits until its context ends.
	outLen = codec.MaxMessagesPerFrame
	// batchBytes limits the size of a frame that holds several commands. It is well below
	// the server's default limit of 64 KiB, so only a frame with a single command can be
	// too large.
	batchBytes = 16 << 10
)

// sent is a command that is waiting for its response.
type sent struct {
	done   answer
	size   int  // encoded size in bytes
	stream bool // a streaming RPC, which may have several responses
}

// send queues a command and returns its ID, which can be passed to socket.cancelPending. It
// blocks while the queue is full. It returns an error without calling the done callback if
// the command is too large, the socket no longer accepts commands, or ctx ends first.
func (s *socket) send(ctx context.Context, m *clientv1.ClientMessage, done answer) (uint32, error) {
	command, err := s.prepare(m, done)
	if err != nil {
		return 0, err
	}
	select {
	case s.out <- command:
		return m.Id, nil
	case <-s.ended:
		return m.Id, nil // readLoop is responsible for calling the done callback
	case <-ctx.Done():
		if s.cancelPending(m.Id) {
			return 0, markUnsent(context.Cause(ctx))
		}
		return m.Id, nil
	}
}

// trySend is like send, but returns errUnsent instead of blocking. The socket then calls onRoom later.
func (s *socket) trySend(m *clientv1.ClientMessage, done answer) (uint32, error) {
	command, err := s.prepare(m, done)
	if err != nil {
		return 0, err
	}
	for range 2 { // writeLoop may empty the queue just before the flag is set
		select {
		case s.out <- command:
			return m.Id, nil
		default:
			s.congested.Store(true)
		}
	}
	if s.cancelPending(m.Id) {
		return 0, errUnsent
	}
	return m.Id, nil // readLoop is responsible for calling the done callback
}

// prepare gives a command an ID, adds it to the pending set and returns its encoding.
func (s *socket) prepare(m *clientv1.ClientMessage, done answer) ([]byte, error) {
	for {
		if m.Id = s.lastID.Add(1); m.Id == 0 {
			continue // ID 0 is reserved for commands that do not expect a response
		}
		command := codec.AppendClient(nil, s.codec, m)
		registered, err := s.register(m.Id, sent{done, len(command), m.GetRpc().GetStream() > 0})
		if registered || err != nil {
			return command, err
		}
	}
}

// register adds a command to the pending set. It returns false if the ID counter has
// wrapped around and the ID is still in use.
func (s *socket) register(id uint32, command sent) (bool, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	switch _, taken := s.waiting[id]; {
	case s.waiting == nil:
		return false, fmt.Errorf("%w: %w", errUnsent, s.err)
	case s.leaving:
		return false, errUnsent
	case s.messageBytes > 0 && command.size > s.messageBytes:
		return false, tooLong(command.size, s.messageBytes)
	case taken:
		return false, nil
	}
	s.waiting[id] = command
	s.pace.takeToken(time.Now())
	return true, nil
}

// writeLoop writes queued commands to the socket, batching them where possible.
func (s *socket) writeLoop() {
	opcode := gws.OpcodeBinary
	if s.codec.Text() {
		opcode = gws.OpcodeText
	}
	var buf, next []byte
	defer s.pingTimer.Stop()
	for {
		command := next
		if command == nil {
			select {
			case <-s.ended:
				return
			case <-s.pingTimer.C:
				s.pingIfIdle()
				continue
			case command = <-s.out:
			}
		}
		buf, next = s.buildBatch(buf[:0], command)
		if err := s.ws.WriteMessage(opcode, buf); err != nil {
			return // the connection is closed; wire.Write hides all other errors
		}
		if s.congested.Swap(false) {
			s.onRoom()
		}
	}
}

// buildBatch builds a frame payload from the given command and any other queued commands. If it
// dequeues a command that does not fit in the frame, it returns that command as its second
// result.
func (s *socket) buildBatch(buf, command []byte) (frame, next []byte) {
	buf = append(buf, command...)
	most, n := s.batchBytes(), 1
	for ; n < codec.MaxMessagesPerFrame; n++ {
		select {
		case next = <-s.out:
		default:
			return s.wrapInJSONArray(buf, n), nil
		}
		if len(buf)+len(next) > most {
			return s.wrapInJSONArray(buf, n), next
		}
		if s.codec == codec.JSON {
			buf = append(buf, ',')
		}
		buf = append(buf, next...)
	}
	return s.wrapInJSONArray(buf, n), nil
}

// batchBytes returns the size limit for a batch of commands, leaving room for JSON commas
// and brackets.
func (s *socket) batchBytes() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.messageBytes == 0 {
		return batchBytes
	}
	return min(batchBytes, s.messageBytes-codec.MaxMessagesPerFrame-1)
}

// wrapInJSONArray wraps buf in a JSON array if buf contains more than one JSON command.
func (s *socket) wrapInJSONArray(buf []byte, n int) []byte {
	if s.codec != codec.JSON || n == 1 {
		return buf
	}
	buf = append(buf, ']', 0)
	copy(buf[1:], buf[:len(buf)-1])
	buf[0] = '['
	return buf
}
