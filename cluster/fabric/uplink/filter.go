package uplink

import (
	"bytes"
	"net"
	"slices"
	"sync"
)

// filterSID identifies a filter's own subscription. nats.go uses only numbers.
const filterSID = "filter"

// A filter is a node's connection to this node's server. It keeps the node's subscriptions below one prefix out of the
// server, which would otherwise send each to the other servers, and stop all routing while it removes them. Instead, the
// filter subscribes to the whole prefix, and drops the messages that the node has not asked for. It does so on the
// node's own connection, so that the order of all messages stays the same. It supports one reader and one writer.
// Channels without history are not filtered, because each of their messages would then reach every core node
// and tunnel. BenchmarkFilter measures the cost.
type filter struct {
	net.Conn
	prefix []byte // immutable

	// Owned by Write.
	partial []byte // the start of an incomplete operation
	bySID   map[string]*subscriber

	// Owned by Read.
	in  []byte // the start of an incomplete operation
	out bytes.Buffer

	mu        sync.Mutex
	bySubject map[string]*subscriber // guarded by mu
}

// A subscriber is one of the node's subscriptions.
type subscriber struct {
	subject, sid string
	next         *subscriber // another one for the same subject; guarded by filter.mu
}

// Filter wraps a connection to the server on which a node subscribes to many subjects with the given prefix, such as
// "hw.live.". Wildcards and queue groups are left to the server.
func Filter(server net.Conn, prefix string) net.Conn {
	return &filter{Conn: server, prefix: []byte(prefix)}
}

// Write implements net.Conn.
func (f *filter) Write(p []byte) (int, error) {
	data := p
	if len(f.partial) > 0 {
		data = append(f.partial, p...)
	}
	sent, end := 0, 0
	for {
		o, err := cutOperation(data[end:])
		if err != nil {
			return 0, err
		}
		if o.raw == nil {
			break
		}
		start := end
		end += len(o.raw)
		if replacement, isTaken := f.take(o); isTaken {
			if err := f.send(data[sent:start], replacement); err != nil {
				return 0, err
			}
			sent = end
		}
	}
	if err := f.send(data[sent:end]); err != nil {
		return 0, err
	}
	if end > 0 || len(f.partial) == 0 {
		data = slices.Clone(data[end:])
	}
	f.partial = data
	return len(p), nil
}

func (f *filter) send(parts ...[]byte) error {
	for _, part := range parts {
		if len(part) > 0 {
			if _, err := f.Conn.Write(part); err != nil {
				return err
			}
		}
	}
	return nil
}

// take applies an operation that concerns only the filter, and returns what the server must receive in its place. Like
// Conn.record, it treats an UNSUB with a message limit as immediate.
func (f *filter) take(o operation) (replacement []byte, isTaken bool) {
	first, _, _ := bytes.Cut(o.args, []byte{' '})
	switch {
	case o.isFilteredBy(f.prefix):
		sid, _ := o.subscription()
		if f.bySID[string(sid)] != nil { // a move can repeat a subscription
			return nil, true
		}
		args := string(o.args)
		if f.add(&subscriber{subject: args[:len(first)], sid: args[len(args)-len(sid):]}); len(f.bySID) == 1 {
			replacement = appendSub(nil, string(f.prefix)+"> "+filterSID)
		}
		return replacement, true
	case o.is("UNSUB") && f.bySID[string(first)] != nil:
		if f.remove(f.bySID[string(first)]); len(f.bySID) == 0 {
			replacement = appendUnsub(nil, filterSID)
		}
		return replacement, true
	}
	return nil, false
}

// isFilteredBy reports whether the operation is a subscription that a filter with the given prefix keeps out of the
// server. An empty prefix means that there is no filter.
func (o operation) isFilteredBy(prefix []byte) bool {
	if !o.is("SUB") || len(prefix) == 0 || !bytes.HasPrefix(o.args, prefix) {
		return false
	}
	_, isQueued := o.subscription()
	isWildcard := bytes.IndexByte(o.args, '*') >= 0 || bytes.IndexByte(o.args, '>') >= 0
	return !isQueued && !isWildcard
}

func (f *filter) add(s *subscriber) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if len(f.bySID) == 0 { // a map does not shrink
		f.bySID, f.bySubject = map[string]*subscriber{}, map[string]*subscriber{}
	}
	s.next = f.bySubject[s.subject]
	f.bySID[s.sid], f.bySubject[s.subject] = s, s
}

func (f *filter) remove(s *subscriber) {
	f.mu.Lock()
	defer f.mu.Unlock()
	delete(f.bySID, s.sid)
	head := f.bySubject[s.subject]
	link := &head
	for *link != s {
		link = &(*link).next
	}
	if *link = s.next; head == nil {
		delete(f.bySubject, s.subject)
	} else {
		f.bySubject[s.subject] = head
	}
}

// Read implements net.Conn.
func (f *filter) Read(p []byte) (int, error) {
	if f.out.Len() == 0 && f.out.Cap() > maxIdleBytes {
		f.out = bytes.Buffer{}
	}
	for f.out.Len() == 0 {
		if len(f.in) == 0 && cap(f.in) > maxIdleBytes {
			f.in = nil
		}
		if cap(f.in)-len(f.in) < readBytes/2 { // the server limits the size of a message
			f.in = slices.Grow(f.in, max(readBytes, len(f.in)))
		}
		n, err := f.Conn.Read(f.in[len(f.in):cap(f.in)])
		if n == 0 && err != nil {
			return 0, err
		}
		f.in = f.in[:len(f.in)+n]
		used, err := f.pass(f.in)
		if err != nil {
			return 0, err
		}
		if used > 0 {
			f.in = f.in[:copy(f.in, f.in[used:])]
		}
	}
	return f.out.Read(p)
}

// pass handles the complete operations in data, and returns their size.
func (f *filter) pass(data []byte) (used int, err error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for {
		o, err := cutOperation(data[used:])
		if o.raw == nil {
			return used, err
		}
		used += len(o.raw)
		subject, sid := o.address()
		if string(sid) != filterSID || !o.isMessage() {
			f.out.Write(o.raw)
			continue
		}
		at := len(o.verb) + 1 + len(subject) + 1
		for s := f.bySubject[string(subject)]; s != nil; s = s.next {
			f.out.Write(o.raw[:at])
			f.out.WriteString(s.sid)
			f.out.Write(o.raw[at+len(filterSID):])
		}
	}
}
