package peers

import (
	"cmp"
	"time"
)

// ID identifies a process.
type ID struct {
	Node string `json:"node"`
	// Process is a random name.
	Process string `json:"process,omitempty"`
}

func compareIDs(a, b ID) int {
	return cmp.Or(cmp.Compare(a.Node, b.Node), cmp.Compare(a.Process, b.Process))
}

// Status is the part of a heartbeat that other nodes repeat.
type Status struct {
	ID
	// Uptime is the age of the process when it sent the heartbeat.
	Uptime    time.Duration `json:"uptime,omitempty"`
	Accepting bool          `json:"accepting,omitempty"`
	// IsClient is true if the process runs no NATS server, and uses that of a core node.
	IsClient bool `json:"client,omitempty"`
	// IsQuiet is true if the process has accepted no publication for several seconds. A core node confirms none
	// until the others know that this has ended.
	IsQuiet bool `json:"quiet,omitempty"`
	// Links is the number of peers that the process is linked with, apart from client nodes. A core node that
	// turns client nodes away counts one less, so that it stands aside if its slow network breaks a link.
	Links int `json:"links,omitempty"`
	// Unlinked lists the nodes that are still running but have lost their link with the process.
	Unlinked []string `json:"unlinked,omitempty"`
}

// isPublishing reports whether the process may be confirming publications.
func (s Status) isPublishing() bool { return s.Accepting && !s.IsQuiet }

// outranks reports whether s keeps accepting if its link with the other process is broken.
func (s Status) outranks(other Status) bool {
	return cmp.Or(cmp.Compare(other.Links, s.Links), compareIDs(s.ID, other.ID)) < 0
}

// Heard repeats the latest Status that a heartbeat's sender has received from one of its peers.
type Heard struct {
	Status
	Linked bool `json:"linked,omitempty"`
	// Announcement is repeated only while a link is broken, so that its ends can still change their rules together.
	Announcement []byte `json:"announcement,omitempty"`
}

// Disk is the state of a node's disk. Its values are a part of the heartbeats.
type Disk int32

const (
	// DiskWorks is also assumed for a node that reports nothing.
	DiskWorks Disk = iota
	// DiskSlow means that writes have recently been late, or that they hang while the node keeps serving.
	DiskSlow
	// DiskFull means that the disk has too little space for the streams.
	DiskFull
	// DiskFailed means that writes return errors.
	DiskFailed
	// DiskSuspended means that the disk has stalled, and that the other nodes must continue without the node.
	DiskSuspended
)

// Heartbeat is the status report that every node sends to all others (a peer heartbeat). It is encoded as JSON.
type Heartbeat struct {
	Status
	// Number counts the heartbeats that were sent while the process was accepting. If one of them
	// is lost, publications may have been lost too.
	Number uint64  `json:"number,omitempty"`
	Hears  []Heard `json:"hears,omitempty"`
	// Leaving is set in the last heartbeat of a process, which follows its last publication.
	Leaving bool `json:"leaving,omitempty"`
	// Breaks counts the sender's disconnects from NATS, if it is a client node. They explain a gap in Number.
	Breaks uint64 `json:"breaks,omitempty"`
	// RouteLosses counts the times that a route of the sender's server has lost publications.
	RouteLosses uint64 `json:"route_losses,omitempty"`
	// TurnsAway is true if client nodes should use the server of another node.
	TurnsAway bool `json:"turns_away,omitempty"`
	// Disk is the state of the sender's disk.
	Disk Disk `json:"disk,omitempty"`
	// HasStalledRoute repeats State.HasStalledRoute for the client nodes of the sender.
	HasStalledRoute bool `json:"stalled_route,omitempty"`
	// IsBehind is true from the start of the node's pause until its next process has fetched the messages of the pause.
	IsBehind bool `json:"behind,omitempty"`
	// IsLate is true while the sender is too slow to keep its deadlines; see package lateness.
	IsLate bool `json:"late,omitempty"`
	// Origin is the sender ID that the process has inherited through an in-place upgrade, if any.
	// Inherited is how long earlier processes had used that ID when this process started.
	Origin    string        `json:"origin,omitempty"`
	Inherited time.Duration `json:"inherited,omitempty"`
	// PlainIDs is how long the sender still stores the Nats-Msg-Id of backends unchanged; see writes.PlainIDs. It is
	// nil for a node of release 0.7.0, which always does.
	PlainIDs *time.Duration `json:"plain_ids,omitempty"`
	// Announcement is opaque to this package.
	Announcement []byte `json:"announcement,omitempty"`
}
