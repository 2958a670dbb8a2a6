package homes

import (
	"bufio"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"time"

	"google.golang.org/protobuf/proto"

	"hawser/cluster/fabric/status"
	clientv1 "hawser/proto/client/v1"
	clusterv1 "hawser/proto/cluster/v1"
)

const (
	// A frame is a 4-byte length, an 8-byte ID and a message. The ID is outside the message so
	// that all subscriptions can share the encoding of a publication.
	headerBytes   = 12
	maxFrameBytes = 16 << 20
	bufferBytes   = 32 << 10
	// writeTimeout is how long the other node may leave a frame unread before the stream is closed.
	writeTimeout = 30 * time.Second
)

// Short names for the kinds of events.
const (
	kindResult      = clusterv1.HomeEventKind_HOME_EVENT_KIND_RESULT
	kindPublication = clusterv1.HomeEventKind_HOME_EVENT_KIND_PUBLICATION
	kindLost        = clusterv1.HomeEventKind_HOME_EVENT_KIND_LOST
	kindPurged      = clusterv1.HomeEventKind_HOME_EVENT_KIND_PURGED
	kindChange      = clusterv1.HomeEventKind_HOME_EVENT_KIND_CHANGE
	kindEnded       = clusterv1.HomeEventKind_HOME_EVENT_KIND_ENDED
	kindStatus      = clusterv1.HomeEventKind_HOME_EVENT_KIND_STATUS
)

// Short names for the methods of requests.
const (
	methodSubscribe     = clusterv1.HomeMethod_HOME_METHOD_SUBSCRIBE
	methodWatch         = clusterv1.HomeMethod_HOME_METHOD_WATCH
	methodUnsubscribe   = clusterv1.HomeMethod_HOME_METHOD_UNSUBSCRIBE
	methodEnter         = clusterv1.HomeMethod_HOME_METHOD_ENTER
	methodLeave         = clusterv1.HomeMethod_HOME_METHOD_LEAVE
	methodFetch         = clusterv1.HomeMethod_HOME_METHOD_FETCH
	methodHistory       = clusterv1.HomeMethod_HOME_METHOD_HISTORY
	methodPurge         = clusterv1.HomeMethod_HOME_METHOD_PURGE
	methodPublishClient = clusterv1.HomeMethod_HOME_METHOD_PUBLISH_CLIENT
	methodPublishAPI    = clusterv1.HomeMethod_HOME_METHOD_PUBLISH_API
	methodPublishRaw    = clusterv1.HomeMethod_HOME_METHOD_PUBLISH_RAW
	methodSync          = clusterv1.HomeMethod_HOME_METHOD_SYNC
	methodUpdate        = clusterv1.HomeMethod_HOME_METHOD_UPDATE
	methodDependent     = clusterv1.HomeMethod_HOME_METHOD_DEPENDENT_UPDATE // 0.7.0 sends it for some updates
	methodRead          = clusterv1.HomeMethod_HOME_METHOD_READ
	methodCheckpoint    = clusterv1.HomeMethod_HOME_METHOD_CHECKPOINT
	methodPublishAfter  = clusterv1.HomeMethod_HOME_METHOD_PUBLISH_AFTER
)

var errTooLarge = &status.Error{Code: status.CodeTooLarge, Message: "the message is too large for the link between the regions"}

// encode returns the body of a frame. Its errors can be shown to clients.
func encode(m proto.Message) ([]byte, error) {
	body, err := proto.Marshal(m)
	switch {
	case err != nil:
		return nil, status.BadName(errors.New("the message contains text that is not valid UTF-8"))
	case len(body) > maxFrameBytes:
		return nil, errTooLarge
	}
	return body, nil
}

// readFrame decodes the next frame into m, which does not share memory with the reader.
func readFrame(r *bufio.Reader, m proto.Message) (id uint64, err error) {
	var header [headerBytes]byte
	if _, err := io.ReadFull(r, header[:]); err != nil {
		return 0, err
	}
	size := binary.BigEndian.Uint32(header[:])
	if size > maxFrameBytes {
		return 0, fmt.Errorf("received a frame of %d bytes", size)
	}
	body := make([]byte, size)
	if _, err := io.ReadFull(r, body); err != nil {
		return 0, err
	}
	return binary.BigEndian.Uint64(header[4:]), proto.Unmarshal(body, m)
}

// writeFrames writes the frames of q until q is closed or a write fails. It then closes conn.
func writeFrames(conn net.Conn, q *queue) {
	defer conn.Close()
	w := bufio.NewWriterSize(timedWriter{conn}, bufferBytes)
	for {
		f, found, open := q.pop()
		var err error
		switch {
		case !open:
			return
		case found:
			header := binary.BigEndian.AppendUint32(w.AvailableBuffer(), uint32(len(f.body)))
			_, _ = w.Write(binary.BigEndian.AppendUint64(header, f.id)) // the next write returns the error
			_, err = w.Write(f.body)
		case w.Buffered() > 0:
			err = w.Flush()
		default:
			<-q.changed
		}
		if err != nil {
			return
		}
	}
}

type timedWriter struct{ conn net.Conn }

// Write implements io.Writer.
func (w timedWriter) Write(p []byte) (int, error) {
	if err := w.conn.SetWriteDeadline(time.Now().Add(writeTimeout)); err != nil {
		return 0, err
	}
	return w.conn.Write(p)
}

// wireError converts an error for a HomeEvent. An error without a status is replaced by errFailed,
// because its text could reveal internal details to clients.
func wireError(err error) *clientv1.Error {
	var known interface {
		Status() (code uint32, message string, temporary bool)
	}
	switch {
	case err == nil:
		return nil
	case !errors.As(err, &known):
		known = errFailed
	}
	e := new(clientv1.Error)
	e.Code, e.Message, e.Temporary = known.Status()
	return e
}

var errFailed = status.Unavailable("the channel's home region could not complete the request")

// errorOf reverses wireError.
func errorOf(e *clusterv1.HomeEvent) error {
	if e.Error == nil {
		return nil
	}
	return &status.Error{Code: e.Error.Code, Message: e.Error.Message, Temporary: e.Error.Temporary}
}
