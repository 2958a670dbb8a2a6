package transport

import (
	"crypto/fips140"
	"crypto/tls"
	"io"
	"net"
	"slices"
	"sync/atomic"

	"hawser/edge/transport/sse"
	"hawser/edge/transport/tlsrecord"
)

// maxCachedCiphers limits the expanded ciphers of busy connections to about 200 MB. Further
// connections expand a cipher for each read or write.
const maxCachedCiphers = 1 << 18

// TLSPath says where the poll engine serves a WebSocket over TLS, and why. It is used as a metric
// label.
type TLSPath string

// A WebSocket on any path other than TLSPoll stays in crypto/tls and uses a goroutine.
const (
	TLSPoll        TLSPath = "poll"        // handed over to an epoll loop
	TLSOldVersion  TLSPath = "tls12"       // the client uses TLS 1.2 with a CBC cipher suite
	TLSMultiplexed TLSPath = "multiplexed" // the WebSocket is an HTTP/2 or HTTP/3 stream
	TLSFIPS        TLSPath = "fips"        // the process runs in FIPS 140 mode
	TLSFailed      TLSPath = "failed"      // the keys could not be verified, or the socket could not be moved
)

// TLSPaths lists all values of TLSPath.
var TLSPaths = [...]TLSPath{TLSPoll, TLSOldVersion, TLSMultiplexed, TLSFIPS, TLSFailed}

// TLSStats describes the TLS connections of the poll engine. All values are zero if the server does not
// terminate TLS. The goroutine engine counts only dropped handshakes.
type TLSStats struct {
	// Number of WebSockets opened over TLS in the poll engine. Those labeled kind="poll" need no
	// goroutine. The others use a goroutine and more memory, because of a CBC cipher suite of TLS
	// 1.2 ("tls12"), HTTP/2 or HTTP/3 ("multiplexed"), FIPS 140 mode ("fips") or a failed handover
	// from Go's TLS library ("failed"), for example after an early key update.
	Paths map[TLSPath]uint64 `metric:"hawser_edge_tls_websockets_total" label:"kind"`
	// Number of open TLS connections that the poll engine serves without a goroutine.
	Polled int `metric:"hawser_edge_tls_polled_connections"`
	// Number of TLS handshakes that are waiting for a CPU. The poll engine uses at most half of the CPUs for
	// handshakes.
	Waiting int `metric:"hawser_edge_tls_handshakes_waiting"`
	// Number of sockets that were closed before their TLS handshake. The reason is "queue_full" or "timeout" if the
	// node was overloaded, "abandoned" if the client had given up, or "refused" if the node was full or not ready.
	QueueFull uint64 `metric:"hawser_edge_tls_handshakes_dropped_total" label:"reason=queue_full"`
	TimedOut  uint64 `metric:"hawser_edge_tls_handshakes_dropped_total" label:"reason=timeout"`
	Abandoned uint64 `metric:"hawser_edge_tls_handshakes_dropped_total" label:"reason=abandoned"`
	Refused   uint64 `metric:"hawser_edge_tls_handshakes_dropped_total" label:"reason=refused"`
	// Number of connections that the poll engine closed because of a TLS record. The reason is "bad_mac", "oversized",
	// "malformed", "bad_key_update", "flood" (too many key updates or empty records), "renegotiation" or "peer_alert"
	// (the client reported an error).
	RecordErrors map[string]uint64 `metric:"hawser_edge_tls_record_errors_total" label:"reason"`
	// Number of expanded ciphers that the poll engine keeps for busy TLS connections. Each takes about 800 bytes.
	CachedCiphers int `metric:"hawser_edge_tls_cached_ciphers"`
	// Number of times that the poll engine had to expand the cipher of a TLS connection, because the connection was
	// idle or the cache was full.
	CipherMisses uint64 `metric:"hawser_edge_tls_cipher_misses_total"`
}

// TLSStats returns the current TLS statistics.
func (s *Server) TLSStats() TLSStats {
	stats := TLSStats{Paths: map[TLSPath]uint64{}, RecordErrors: map[string]uint64{}}
	dropped := s.admission.DroppedHandshakes()
	stats.QueueFull, stats.TimedOut = dropped.QueueFull.Load(), dropped.TimedOut.Load()
	stats.Abandoned, stats.Refused = dropped.Abandoned.Load(), dropped.Refused.Load()
	h := s.engine.sharedCore().handover
	if h == nil {
		for _, path := range TLSPaths {
			stats.Paths[path] = 0
		}
		for _, err := range tlsrecord.Errors {
			stats.RecordErrors[err.Reason] = 0
		}
		return stats
	}
	for i, path := range TLSPaths {
		stats.Paths[path] = h.paths[i].Load()
	}
	for i, err := range tlsrecord.Errors {
		stats.RecordErrors[err.Reason] = h.recordErrors[i].Load()
	}
	stats.Polled, stats.Waiting = int(h.polled.Load()), int(h.pool.waiting.Load())
	stats.CachedCiphers, stats.CipherMisses = h.ciphers.Len(), h.ciphers.Misses()
	return stats
}

// tlsHandover moves WebSockets from crypto/tls to the epoll loops. See "TLS in the poll
// engine" in DESIGN.md.
type tlsHandover struct {
	// Immutable after the engine is created.
	config  *tls.Config
	pool    *handshakePool
	ciphers *tlsrecord.Cache
	adopt   func(tap *tlsTap, suite uint16, s *pendingConn) error // on success, the loop owns the socket
	detach  func(tap *tlsTap, suite uint16, web *webConn)         // on success, web no longer uses crypto/tls

	polled       atomic.Int64
	paths        [len(TLSPaths)]atomic.Uint64
	recordErrors [len(tlsrecord.Errors)]atomic.Uint64
}

// countPath counts one WebSocket. It does nothing if h is nil.
func (h *tlsHandover) countPath(path TLSPath) {
	if h != nil {
		h.paths[slices.Index(TLSPaths[:], path)].Add(1)
	}
}

// handOver tries to move a connection to an epoll loop after its 101 response has been sent, and
// reports whether it succeeded. Otherwise the connection stays usable in crypto/tls. buf is
// scratch space.
func (e *core) handOver(nc net.Conn, s *pendingConn, buf []byte) bool {
	tap := tapOf(nc)
	if tap == nil {
		return false
	}
	defer tap.stop()
	path := e.tryHandover(nc.(*tls.Conn), tap, s, buf)
	e.handover.countPath(path)
	return path == TLSPoll
}

func (e *core) tryHandover(secure *tls.Conn, tap *tlsTap, s *pendingConn, buf []byte) TLSPath {
	state := secure.ConnectionState()
	switch {
	case !tlsrecord.Supports(state.CipherSuite):
		return TLSOldVersion
	case fips140.Enabled(): // all cryptography must stay in the validated module
		return TLSFIPS
	}
	var drained bool
	s.early, drained = tap.drain(secure, s.early, buf)
	if !drained {
		return TLSFailed
	}
	if err := e.handover.adopt(tap, state.CipherSuite, s); err != nil {
		e.log.Debug("cannot move a TLS connection to the poll engine; serving it with a goroutine", "err", err)
		return TLSFailed
	}
	return TLSPoll
}

// handOverStream tries to replace crypto/tls below the request for an event stream, so that an
// epoll loop can continue the connection later. The keys can be verified only with a record that
// has been sent, but the response's status is not known yet. It therefore sends the bytes with which
// every response starts.
func (e *core) handOverStream(web *webConn, buf []byte) {
	tap := tapOf(web.Conn)
	if tap == nil || fips140.Enabled() {
		return
	}
	secure := web.Conn.(*tls.Conn)
	state := secure.ConnectionState()
	if !tlsrecord.Supports(state.CipherSuite) {
		return
	}
	web.omit, _ = io.WriteString(secure, sse.StatusPrefix) // later writes fail too
	var drained bool
	web.early, drained = tap.drain(secure, web.early, buf)
	if drained && web.omit > 0 {
		e.handover.detach(tap, state.CipherSuite, web)
	}
}
