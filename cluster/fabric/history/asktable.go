package history

import (
	"time"

	"hawser/cluster/fabric/status"
	"hawser/cluster/fabric/streams"
)

// NATS reports that a stream has no table, unless a backend subscribes to all subjects. The requests then time out
// instead. If no table has responded for tableSilence, a timeout therefore suspends the requests for tablePause.
const tableSilence, tablePause = 30 * time.Second, 10 * time.Second

// IsEmbedded reports whether the streams are stored on the embedded servers of core nodes.
func (r *Reader) IsEmbedded() bool { return r.isEmbedded }

// askTable sends a request to one of the stream's tables of ends, and calls done on readLoop. If the
// stream has no table, the response is empty and there is no error.
func (r *Reader) askTable(s *Stream, request func() []byte, done func([]byte, *status.Error)) {
	p := r.paceOf(s)
	if !r.IsEmbedded() || r.Now().Before(p.tableDue) {
		done(nil, nil)
		return
	}
	handle := func(a streams.Response) {
		var response []byte
		switch {
		case len(a.Messages) > 0:
			response, p.tableAt = a.Messages[0].Data, r.Now()
		case a.Err == status.ErrNoStream:
			a.Err = nil
		case a.Err == status.ErrReadTimeout && r.Now().Sub(p.tableAt) > tableSilence:
			p.tableDue = r.Now().Add(tablePause)
		}
		done(response, a.Err)
	}
	r.queue = append(r.queue, &get{stream: s, subject: r.tableRoot + s.Name, plain: request(), isForTable: true, done: handle})
}
