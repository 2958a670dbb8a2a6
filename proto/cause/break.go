package cause

// Break describes how a TCP connection failed, as observed with eBPF in the node's kernel.
// It is reported in a field named "tcp", alongside the End value. Unlike an End, a Break
// can describe events that occur after the node has closed its socket.
//
// The numeric values are stored in the session journal and must never change.
type Break uint8

// The kinds of TCP failure. See Breaks for their descriptions.
const (
	BreakNone        Break = 0
	BreakReset       Break = 1
	BreakResetLater  Break = 2
	BreakUnread      Break = 3
	BreakAborted     Break = 4
	BreakLateData    Break = 5
	BreakMemory      Break = 6
	BreakUnacked     Break = 7
	BreakKeepalive   Break = 8
	BreakUnreachable Break = 9
	BreakDestroyed   Break = 10
)

// Breaking holds the name and description of one kind of TCP failure (see Break).
type Breaking struct {
	Break    Break
	Name     string // metric label and value of the "tcp" field; matches [a-z_]+
	Same     End    // the equivalent End, or EndUnknown if there is none
	Sentence string // human-readable description
}

// Breaks describes every kind of TCP failure, in the numeric order of the Break values.
var Breaks = [...]Breaking{
	{BreakNone, "none", EndUnknown, "No TCP failure was observed."},
	{BreakReset, "reset", EndReset, "The node received a TCP reset from the client or from a device in between."},
	{BreakResetLater, "reset_after_close", EndUnknown, "The node received a TCP reset after it had closed the socket. The last data that the node sent may have been lost."},
	{BreakUnread, "unread", EndUnknown, "The node closed the socket with unread data from the client, so its kernel sent a TCP reset. The last data that the node sent may have been lost."},
	{BreakAborted, "aborted", EndUnknown, "The node's kernel aborted the connection with a TCP reset."},
	{BreakLateData, "late_data", EndUnknown, "The client sent data after the node had closed the socket, so the node's kernel responded with a TCP reset."},
	{BreakMemory, "memory", EndUnknown, "The node's kernel ran out of memory for the connection and sent a TCP reset. Check net.ipv4.tcp_mem and tcp_max_orphans."},
	{BreakUnacked, "unacked", EndUnacked, "The TCP connection timed out because sent data was not acknowledged."},
	{BreakKeepalive, "keepalive", EndKeepalive, "The TCP connection timed out because keepalive probes went unanswered."},
	{BreakUnreachable, "unreachable", EndUnreachable, "The TCP connection failed because the client became unreachable."},
	{BreakDestroyed, "destroyed", EndDestroyed, "An administrator destroyed the socket on the node's host, for example with ss -K."},
}

// BreakNumber converts a stored number to a Break. It returns BreakNone for an unknown
// number, such as one written by a later version.
func BreakNumber(n uint32) Break {
	if n < uint32(len(Breaks)) {
		return Break(n)
	}
	return BreakNone
}

// Of returns the name and description of b from the Breaks table.
func (b Break) Of() Breaking { return Breaks[BreakNumber(uint32(b))] }

// String returns the name of b.
func (b Break) String() string { return b.Of().Name }
