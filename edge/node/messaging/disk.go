package messaging

import (
	"time"

	"hawser/cluster/fabric/diskprobe"
	"hawser/cluster/fabric/peers"
	"hawser/proto/support/backoff"
)

const (
	// stalledChecks is the number of consecutive checks that must find a probe overdue. If the whole process has been
	// paused, only the first one does.
	stalledChecks = 3
	// stallMemory is how long a node must have been back before absenceBackoff starts from its first value again.
	stallMemory = 5 * time.Minute
)

// absenceBackoff is the shortest time for which a node stays out after its disk has stalled. A throttled disk seems to work as
// soon as the work has gone, and every return that fails closes clients again.
var absenceBackoff = backoff.Policy{First: 10 * time.Second, Max: 16 * time.Minute}

// A diskJudge turns the state of this node's disk into faults. The zero value is ready to use.
type diskJudge struct {
	overdue      int  // consecutive checks
	hasAbandoned bool // see situation.hasAbandoned
	absence      time.Duration
	changedAt    time.Time // when hasAbandoned last changed
}

// judge must be called once per check.
func (j *diskJudge) judge(now time.Time, disk diskprobe.State, isFull bool) (faults fault) {
	if j.overdue++; !disk.IsStalled {
		j.overdue = 0
	}
	staysOut := j.hasAbandoned && (disk.IsSlow || now.Sub(j.changedAt) < j.absence)
	if j.overdue >= stalledChecks || staysOut {
		faults |= stalledDisk
	}
	if disk.IsSlow {
		faults |= slowDisk
	}
	if isFull {
		faults |= fullDisk
	} else if disk.Err != nil {
		faults |= failedDisk
	}
	return faults
}

// recordDecision records whether the node has abandoned its streams.
func (j *diskJudge) recordDecision(now time.Time, hasAbandoned bool) {
	if hasAbandoned == j.hasAbandoned {
		return
	}
	if hasAbandoned {
		if now.Sub(j.changedAt) > stallMemory {
			j.absence = 0
		}
		j.absence = absenceBackoff.Next(j.absence)
	}
	j.hasAbandoned, j.changedAt = hasAbandoned, now
}

// absentFor returns how long ago the node has abandoned its streams, or 0 if it has not.
func (j *diskJudge) absentFor(now time.Time) time.Duration {
	if !j.hasAbandoned {
		return 0
	}
	return now.Sub(j.changedAt)
}

// announcedFaults holds the faults that another node's peer heartbeat can announce.
var announcedFaults = map[peers.Disk]fault{
	peers.DiskSlow:      slowDisk,
	peers.DiskFull:      fullDisk,
	peers.DiskFailed:    failedDisk,
	peers.DiskSuspended: stalledDisk,
}

// announcementOf returns the state of the disk for this node's peer heartbeats.
func announcementOf(own fault, hasAbandoned bool) peers.Disk {
	switch {
	case hasAbandoned:
		return peers.DiskSuspended
	case own&failedDisk != 0:
		return peers.DiskFailed
	case own&fullDisk != 0:
		return peers.DiskFull
	case own&slowDisk != 0:
		return peers.DiskSlow
	}
	return peers.DiskWorks
}
