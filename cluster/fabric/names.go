package fabric

import (
	"github.com/nats-io/nats.go/jetstream"

	"hawser/cluster/fabric/embedded"
	"hawser/cluster/fabric/history"
	"hawser/cluster/fabric/internal/bus"
	"hawser/cluster/fabric/journal"
	"hawser/cluster/fabric/status"
	"hawser/cluster/fabric/streams"
)

// What callers know of the packages below.
type (
	// Error says how to answer a client. It is the one error type that Fabric
	// methods return, and what they hand to callbacks.
	Error = status.Error
	// Embedded configures the server inside the process.
	Embedded = embedded.Config
	// Cluster configures the routes between embedded servers.
	Cluster = embedded.Cluster
	// Group is the servers inside the nodes of one NATS cluster.
	Group = embedded.Group
	// GroupServer is one of a Group.
	GroupServer = embedded.GroupServer
	// Expulsion says how to take a server out.
	Expulsion = embedded.Expulsion
	// StayError says why the server of a node that is to go stays for now.
	StayError = embedded.StayError
	// Space is what a file system has, in bytes.
	Space = embedded.Space
	// Class says what becomes of the publications of the channels that match a
	// pattern.
	Class = history.Class
	// Classes is the list of Config.Classes.
	Classes = history.Classes
	// Kept is what a stream keeps of one channel.
	Kept = history.Kept
	// StreamState is a class with history, for operators.
	StreamState = history.StreamState
	// StreamLook is the state of a stream, for a Manual.
	StreamLook = history.StreamLook
	// TLS has the PEM files for an external NATS.
	TLS = bus.TLS
	// Journal is the account of this node's connections, and what may be read of all
	// nodes'.
	Journal = journal.Journal
	// JournalConfig tunes a Journal. Start from DefaultJournalConfig.
	JournalConfig = journal.Config
	// JournalTicket is one connection in the journal.
	JournalTicket = journal.Ticket
	// JournalStats is a snapshot of a Journal.
	JournalStats = journal.Stats
	// JournalMarks keeps how far the readers of the journal are.
	JournalMarks = journal.Marks
	// Chapter names one incarnation of a node in the journal.
	Chapter = journal.Chapter
	// Account is what the journal says of one chapter.
	Account = journal.Account
	// Happening is one record of a session in the journal.
	Happening = journal.Happening
	// SessionEvent is what applications get of a session.
	SessionEvent = journal.SessionEvent
	// Copies are the replicas of one stream.
	Copies = streams.Copies
	// Replica is one server's copy of a stream.
	Replica = streams.Replica
)

// ErrMarkOvertaken is returned by JournalMarks.Save when another node was faster.
var ErrMarkOvertaken = journal.ErrOvertaken

// Codes of Error. They are HTTP's, as in the client protocol.
const (
	CodeBadName     = status.CodeBadName
	CodeForbidden   = status.CodeForbidden
	CodeNotFound    = status.CodeNotFound
	CodeTooLarge    = status.CodeTooLarge
	CodeService     = status.CodeService
	CodeUnavailable = status.CodeUnavailable
	CodeTimeout     = status.CodeTimeout
)

// Defaults of JournalConfig.
const (
	DefaultJournalWait      = journal.DefaultWait
	DefaultJournalMaxAge    = journal.DefaultMaxAge
	DefaultJournalMaxBytes  = journal.DefaultMaxBytes
	DefaultJournalQueue     = journal.DefaultQueue
	DefaultJournalEventRate = journal.DefaultEventRate
)

// MaxMarksBytes is what the stream of JournalMarks reserves.
const MaxMarksBytes = journal.MaxMarksBytes

// Headers that say which client a message is from.
const (
	HeaderUser    = bus.HeaderUser
	HeaderSession = bus.HeaderSession
	HeaderClaims  = bus.HeaderClaims
)

// DefaultJournalConfig is a journal that never holds up a client for long.
func DefaultJournalConfig() JournalConfig { return journal.DefaultConfig() }

// Epoch returns what distinguishes a stream from another of its name, and from
// itself after a loss.
func Epoch(info *jetstream.StreamInfo) string { return history.Epoch(info) }

// SpaceOf asks the file system that path is on.
func SpaceOf(path string) (Space, error) { return embedded.SpaceOf(path) }

// PeerID returns the id of a server in JetStream's groups.
func PeerID(server string) string { return embedded.PeerID(server) }
