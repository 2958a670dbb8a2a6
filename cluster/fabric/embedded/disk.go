package embedded

import (
	"context"
	"errors"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/nats-io/nats-server/v2/server"

	"hawser/cluster/fabric/status"
	"hawser/cluster/fabric/streams"
	"hawser/proto/support/conditions"
	"hawser/proto/support/ticks"
)

// A nats-server that cannot write turns JetStream off until it is reloaded, or keeps a
// stream that takes nothing until a restart (nats-server 2.15.2). So the embedded one
// has its streams closed while the disk still has a reserve, and opened once there is
// more. To the other servers of a cluster that is a server that was away.

// Space is what a file system has, in bytes.
type Space struct {
	Free   uint64 // for programs without special rights
	Total  uint64
	Device uint64 // of the file system
}

const (
	// reserveMost stays free for what is written on a full disk: the cluster's log,
	// and streams that are closed or opened. Of a small disk it is one part in
	// reservePart.
	reserveMost = 64 << 20 // bytes
	reservePart = 20
)

// Full reports whether no more than the reserve is left. A disk that was full needs
// twice as much, as it would else be full again at once.
func (s Space) Full(was bool) bool {
	reserve := min(reserveMost, s.Total/reservePart)
	if was {
		reserve *= 2
	}
	return s.Free < reserve
}

const (
	// diskEvery is the time between two looks. A disk that takes 250 MB/s does not
	// use up the reserve in it.
	diskEvery = 200 * time.Millisecond
	// reopenAfter is how long JetStream has to be off before it is started: its last
	// parts end after it says that it is off.
	reopenAfter = time.Second
	reopenMost  = time.Minute // between two tries
)

// disk is what the embedded server knows of the disk under its streams.
type disk struct {
	full   atomic.Bool // the streams are closed for it
	halts  atomic.Bool // full, or not all streams have been seen since
	struck atomic.Bool // the server could not write, as there was no space
	out    atomic.Bool // the other servers took this one out, and its streams are closed for that

	// Owned by diskLoop.
	looked time.Time               // when the streams were last looked at for a full disk
	config *server.JetStreamConfig // as the server began with it
	off    time.Time               // since when JetStream is off; zero: it is on
	pause  time.Duration           // before the next try to start it
	stuck  *conditions.Condition
}

// StreamReader is what reads the server's streams in the node.
type StreamReader interface {
	// Doubt has each stream looked at before it is used again.
	Doubt()
	// Verified reports whether each stream has been seen since it was doubted.
	Verified() bool
	// Wake has each stream looked at now.
	Wake()
}

// diskLoop closes the streams of the embedded server while their disk is full, and
// opens them again, until ctx ends.
func (e *Server) diskLoop(ctx context.Context, reader StreamReader) {
	e.disk.stuck = e.log.New(conditions.Kind{Began: "embedded NATS cannot open its streams", Over: "embedded NATS has opened its streams"})
	for now := range ticks.Each(ctx, diskEvery) {
		e.lookAtDisk(now, reader)
	}
}

func (e *Server) lookAtDisk(now time.Time, reader StreamReader) {
	if !e.running.Load() {
		return
	}
	space, err := SpaceOf(e.store.dir)
	if err != nil {
		return // NATS finds out by itself
	}
	if e.guardDisk(now, space) {
		reader.Doubt()
	}
	if e.disk.full.Load() && now.Sub(e.disk.looked) >= streams.BrokenCheck {
		e.disk.looked = now
		reader.Wake() // the other servers may have closed theirs as well
	}
	if !e.disk.full.Load() && reader.Verified() {
		e.disk.halts.Store(false)
	}
}

// guardDisk closes or opens the streams if it is time to, and reports whether it
// did.
func (e *Server) guardDisk(now time.Time, space Space) bool {
	d := &e.disk
	full := space.Full(d.full.Load())
	if e.server.JetStreamEnabled() {
		if d.config == nil {
			d.config = e.server.JetStreamConfig()
		}
		if !full && !d.struck.Load() {
			d.off = time.Time{}
			return false
		}
		d.full.Store(true)
		d.halts.Store(true)
		_ = e.server.ShutdownJetStream() // returns no error
	}
	if full || d.struck.Swap(false) {
		d.full.Store(true)
		d.halts.Store(true)
	}
	if closed := d.off.IsZero(); closed || e.server.JetStreamConfig() != nil { // it is about to be off
		d.off = now
		return closed
	}
	if d.out.Swap(false) {
		d.pause = reopenMost // by then its node has stopped, or is a member again
	}
	if full || d.config == nil || now.Sub(d.off) < max(d.pause, reopenAfter) {
		return false
	}
	return e.reopen()
}

// reopen starts JetStream with the configuration that the server began with.
func (e *Server) reopen() bool {
	d := &e.disk
	config := *d.config
	config.StoreDir = e.store.dir
	err := e.server.EnableJetStream(&config)
	d.stuck.Report(err)
	if err != nil {
		_ = e.server.ShutdownJetStream() // it may be half there
		d.off, d.pause = time.Now(), min(2*max(d.pause, reopenAfter), reopenMost)
		return false
	}
	d.off, d.pause = time.Time{}, 0
	d.full.Store(false)
	return true
}

// ErrDiskFull is why a channel with history does not work.
var ErrDiskFull = status.Unavailable("the disk is full: channels with history wait until there is space")

// IsHalted reports whether the streams are closed for a full disk, or were until
// just now.
func (e *Server) IsHalted() bool { return e != nil && e.disk.halts.Load() }

// removedLine is what nats-server 2.15.2 logs before it turns JetStream off because the
// other servers removed it (processRemovePeer).
const removedLine = "JetStream being DISABLED, our server was removed from the cluster"

// diskLog is a serverLog that notes why the server closes its streams: it could not
// write for lack of space, or was taken out of the cluster.
type diskLog struct {
	*serverLog
	disk *disk
}

// Errorf implements server.Logger.
func (l diskLog) Errorf(format string, v ...any) {
	l.findFull(v)
	if format == removedLine {
		l.disk.out.Store(true)
	}
	l.serverLog.Errorf(format, v...)
}

// Warnf implements server.Logger.
func (l diskLog) Warnf(format string, v ...any) {
	l.findFull(v)
	l.serverLog.Warnf(format, v...)
}

// findFull notes an error of a disk without space among the values of a line.
func (l diskLog) findFull(values []any) {
	for _, value := range values {
		if err, ok := value.(error); ok && errors.Is(err, syscall.ENOSPC) {
			l.disk.struck.Store(true)
		}
	}
}
