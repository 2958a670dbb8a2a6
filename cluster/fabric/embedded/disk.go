package embedded

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/nats-io/nats-server/v2/server"

	"hawser/cluster/fabric/diskprobe"
	"hawser/cluster/fabric/status"
	"hawser/cluster/fabric/streams"
	"hawser/proto/support/backoff"
	"hawser/proto/support/conditions"
	"hawser/proto/support/ticks"
	"hawser/proto/support/wakeup"
)

// nats-server 2.15.2 handles a failed disk write in one of two ways. It may disable
// JetStream until the next reload, or it may leave a stream unwritable until the next
// restart. To avoid both outcomes, hawser stops JetStream while some disk space remains and
// restarts it when more space is available. It does the same while the disk fails its writes. To
// the other servers in the cluster, this looks like a temporary outage. If the streams can free
// enough space themselves, hawser also restarts JetStream briefly on the full disk.

// Space describes the capacity of a file system, in bytes.
type Space struct {
	Free   uint64 // space available to unprivileged processes
	Total  uint64
	Device uint64 // device number of the file system
}

const (
	// maxReserve is the disk space that is kept free for the Raft log and for stopping and
	// starting streams. On a small disk, only 1/reservePart of the total size is kept free.
	maxReserve  = 64 << 20 // bytes
	reservePart = 20
	// lowReserves is the free space, in multiples of the reserve, below which the growth of each
	// stream is limited.
	lowReserves = 5
)

func (s Space) reserve() uint64 { return min(maxReserve, s.Total/reservePart) }

func (s Space) isLow() bool { return s.Free < lowReserves*s.reserve() }

// available returns the space that writers may still use. They are all refused one reserve before
// the disk is full, so that the streams keep running and data can still be read and deleted.
func (s Space) available() int64 { return int64(s.Free - min(s.Free, 2*s.reserve())) }

// Full reports whether the free space is below the reserved amount. If the disk was already
// full, it is considered full until twice that amount is free, which prevents flapping.
func (s Space) Full(was bool) bool {
	reserve := s.reserve()
	if was {
		reserve *= 2
	}
	return s.Free < reserve
}

const (
	// diskEvery is the interval between checks of the free space. Even at 250 MB/s, writes
	// cannot use up the reserved space within one interval.
	diskEvery = 200 * time.Millisecond
	// reopenAfter is how long JetStream must stay stopped before it is restarted. Parts of
	// JetStream keep running briefly after it reports that it has stopped.
	reopenAfter = time.Second
	// removedPause is how long JetStream stays stopped after the server was removed from the
	// cluster, so that its node has time to stop. Readmit ends the pause early if the node rejoins.
	removedPause = time.Minute
	// reclaimTime is how long JetStream may run on a full disk in order to free space.
	reclaimTime = 15 * time.Second
)

// reopenBackoff is the pause after a failed attempt to restart JetStream.
var reopenBackoff = backoff.Policy{First: 2 * reopenAfter, Max: time.Minute}

// disk holds the state of the disk that stores the streams.
type disk struct {
	probe *diskprobe.Probe // immutable; may be nil

	full        atomic.Bool // true while the disk is too full for JetStream, which may run briefly to free space
	halted      atomic.Bool // true while the disk does not work, and afterward until all streams have been rechecked
	mustRestart atomic.Bool // true from a failed write or the end of a suspension until JetStream starts again
	suspect     atomic.Bool // true from a failed write until discardSuspectIndexes has run
	removed     atomic.Bool // true if JetStream is stopped because the server was removed from the cluster
	starting    atomic.Bool // true while restartJetStream runs
	requested   atomic.Bool // true from a call of Reclaim until JetStream runs
	// outage explains why JetStream has last stopped because of the disk. It is set before halted.
	outage atomic.Pointer[status.Error]

	suspension   suspension
	repairs      repairs
	api          apiHold
	hasRestarted atomic.Bool  // true once restartJetStream has been called
	startedAt    atomic.Int64 // when JetStream last started, in Unix nanoseconds

	// cuts holds the cut that rebuildIndexes has made in a stream, by its name, until the replica has a verdict.
	cuts sync.Map

	footprints atomic.Pointer[[]Footprint] // the last measurement of StorageLoop, or nil

	// config is the JetStream configuration at startup. It is set before the server counts as
	// running, because JetStream can stop before diskLoop first sees it.
	config *server.JetStreamConfig

	// Owned by diskLoop.
	reclaimedAt time.Time     // when JetStream was last started on a full disk
	reclaimFree uint64        // the free space at that time
	checkedAt   time.Time     // when the streams were last checked while the disk was full
	stoppedAt   time.Time     // when JetStream stopped; zero while it is running
	backoff     time.Duration // backoff before the next restart attempt
	stuck       *conditions.Condition
}

// StreamReader is the component of the node that uses the server's streams.
type StreamReader interface {
	// Invalidate forces a check of every stream before its next use.
	Invalidate()
	// Verified reports whether every stream has been checked successfully since it was last
	// invalidated.
	Verified() bool
	// Wake schedules an immediate check of every stream.
	Wake()
}

// diskLoop stops JetStream while the disk is full or has failed, and restarts JetStream when the disk works
// again. It also restarts JetStream after a suspension, and for the repair of a replica. It runs until ctx is canceled.
func (e *Server) diskLoop(ctx context.Context, reader StreamReader) {
	e.disk.stuck = e.log.New(conditions.Kind{
		Began: "embedded NATS server cannot restart JetStream",
		Over:  "embedded NATS server restarted JetStream",
	})
	for now := range ticks.Each(ctx, diskEvery) {
		e.checkDisk(now, reader)
	}
}

func (e *Server) checkDisk(now time.Time, reader StreamReader) {
	d := &e.disk
	if !e.running.Load() || d.suspension.isActive.Load() {
		return
	}
	space, err := SpaceOf(e.store.dir)
	if err != nil {
		space = Space{} // which is never full; NATS still detects a full disk when a write fails
	}
	if e.guardDisk(now, space) {
		reader.Invalidate()
	}
	isOut := d.full.Load() || d.mustRestart.Load() || !e.server.JetStreamEnabled()
	if d.halted.Load() && isOut && now.Sub(d.checkedAt) >= streams.BrokenCheck {
		d.checkedAt = now
		reader.Wake() // other servers may have stopped JetStream too
	}
	if !isOut && reader.Verified() {
		d.halted.Store(false)
	}
}

// guardDisk stops or restarts JetStream, depending on the state of the disk. It reports
// whether it did either.
func (e *Server) guardDisk(now time.Time, space Space) bool {
	d := &e.disk
	full, failure := space.Full(d.full.Load()), d.probe.State().Err
	d.full.Store(full)
	if full {
		d.halt(ErrDiskFull)
	} else if failure != nil {
		d.halt(explainFailure(failure))
	}
	if e.server.JetStreamEnabled() {
		hasRoom := !full || d.isReclaiming(now, space)
		if hasRoom && failure == nil && !d.mustRestart.Load() && !d.repairs.begin(now) {
			wasRequested := d.requested.Swap(false)
			if wasRequested && full {
				d.reclaimedAt = now // more data is being deleted
			}
			d.stoppedAt = time.Time{}
			return false
		}
		d.suspension.await()
		_ = e.server.ShutdownJetStream() // never fails
	}
	isStopping := e.server.JetStreamConfig() != nil
	if !isStopping && failure == nil {
		e.discardSuspectIndexes()
		e.removeForRepairs()
	}
	if closed := d.stoppedAt.IsZero(); closed || isStopping {
		d.stoppedAt = time.Now() // ShutdownJetStream takes two seconds on the leader
		return closed
	}
	pause := max(d.backoff, reopenAfter)
	if d.removed.Load() {
		pause = removedPause
	}
	if d.config == nil || failure != nil || now.Sub(d.stoppedAt) < pause {
		return false
	}
	if full && !d.canReclaim(now, space) {
		return false
	}
	if !e.restartJetStream() {
		return false
	}
	if full {
		d.reclaimedAt, d.reclaimFree = time.Now(), space.Free
	}
	return true
}

// halt records why channels with history may be unavailable.
func (d *disk) halt(why *status.Error) {
	d.outage.Store(why)
	d.halted.Store(true)
}

// Reclaim announces that data is to be deleted. If the disk is full, JetStream is started briefly
// for that purpose, at most once per minute.
func (e *Server) Reclaim() {
	if e != nil {
		e.disk.requested.Store(true)
	}
}

// canReclaim reports whether JetStream should be started on a full disk, because only a running
// stream is compacted and removes expired messages.
func (d *disk) canReclaim(now time.Time, space Space) bool {
	if now.Sub(d.reclaimedAt) < reopenBackoff.Max {
		return false
	}
	streams := d.footprints.Load()
	if streams == nil || d.requested.Load() { // there is no measurement if the disk was full when the node started
		return true
	}
	for _, f := range *streams {
		space.Free += uint64(f.reclaimableBytes(now))
	}
	return !space.Full(true)
}

// isReclaiming reports whether JetStream may keep running on a full disk. It may not if it is using
// up the reserve, for example by catching up with other replicas.
func (d *disk) isReclaiming(now time.Time, space Space) bool {
	return now.Sub(d.reclaimedAt) < reclaimTime && space.Free >= d.reclaimFree/2
}

// restartJetStream restarts JetStream with its original configuration.
func (e *Server) restartJetStream() bool {
	d := &e.disk
	d.starting.Store(true)
	defer d.starting.Store(false)
	if err := e.rebuildIndexes(); err != nil {
		if !d.full.Load() && d.backoff < reopenBackoff.Max { // the disk may work at the next attempt
			d.stuck.Report(err)
			d.stoppedAt, d.backoff = time.Now(), reopenBackoff.Next(d.backoff)
			return false
		}
		e.log.Error(reindexFailedMessage, "err", err)
	}
	d.removed.Store(false)
	d.mustRestart.Store(false)
	d.hasRestarted.Store(true)
	config := *d.config
	config.StoreDir = e.store.dir
	d.startedAt.Store(time.Now().UnixNano())
	d.api.begin(e.server)
	err := e.server.EnableJetStream(&config)
	d.api.end(err == nil)
	d.stuck.Report(err)
	if err != nil {
		_ = e.server.ShutdownJetStream() // JetStream may have started partially
		d.stoppedAt, d.backoff = time.Now(), reopenBackoff.Next(d.backoff)
		return false
	}
	d.stoppedAt, d.backoff = time.Time{}, 0
	d.repairs.isRunning.Store(false)
	wakeup.Send(e.witness.kick)
	return true
}

// These errors are returned for channels with history while the disk does not work.
var (
	ErrDiskFull   = status.Unavailable("the disk is full; channels with history are unavailable until space is freed")
	ErrDiskFailed = status.Unavailable("the disk has failed; channels with history are unavailable until it works again")
)

// explainFailure returns the error for clients that corresponds to the error of a write.
func explainFailure(err error) *status.Error {
	if errors.Is(err, syscall.ENOSPC) {
		return ErrDiskFull
	}
	return ErrDiskFailed
}

// Halted returns nil unless JetStream is out of service because the disk does not work. It continues to
// return the error after a restart until the streams have recovered.
func (e *Server) Halted() *status.Error {
	if e == nil || !e.disk.halted.Load() {
		return nil
	}
	return e.disk.outage.Load()
}

// diskLog wraps a serverLog to detect why the server disables JetStream. The cause is
// either a failed write or the server's removal from the cluster. It also reports the replicas that have been copied,
// are damaged or cannot catch up, and holds back the API during a restart.
type diskLog struct {
	*serverLog
	disk    *disk
	witness *witness
}

// Noticef implements server.Logger.
func (l diskLog) Noticef(format string, v ...any) {
	l.disk.api.hold()
	if name := copiedStream(format, v); name != "" {
		l.witness.recordCopy(name)
	}
	l.serverLog.Noticef(format, v...)
}

// Errorf implements server.Logger.
func (l diskLog) Errorf(format string, v ...any) {
	l.detectFailedWrite(format, v)
	l.detectDamage(format, v)
	if name := skippingStream(format, v); name != "" {
		l.witness.recordSkip(name)
	}
	if format == removedLine {
		l.disk.removed.Store(true)
	}
	l.serverLog.Errorf(format, v...)
}

// Warnf implements server.Logger.
func (l diskLog) Warnf(format string, v ...any) {
	l.detectFailedWrite(format, v)
	l.detectDamage(format, v)
	l.serverLog.Warnf(format, v...)
}

// detectDamage condemns the replica in which a log line reports an invalid record.
func (l diskLog) detectDamage(format string, values []any) {
	if name, err := damagedStream(format, values); err != nil {
		if v := l.witness.find(name); v != nil {
			v.condemn(fmt.Errorf("%w: %w", errUnreadable, err))
		}
	}
}

// detectFailedWrite records whether a log line reports a failed write.
func (l diskLog) detectFailedWrite(format string, values []any) {
	for _, value := range values {
		if err, ok := value.(error); ok && isFailedWrite(format, err) {
			l.disk.recordFailure(err)
		}
	}
}
