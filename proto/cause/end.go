package cause

// End describes which side ended a connection and how, as observed by the node. It is
// reported in the ended_by field, next to the close cause. If a load balancer is in front
// of the node, "client" refers to the load balancer, because the load balancer is the
// node's TCP peer.
//
// The numeric values are stored in the session journal and must never change.
type End uint8

// The possible End values. See Ends for their descriptions.
const (
	EndUnknown     End = 0
	EndClose       End = 1
	EndFIN         End = 2
	EndReset       End = 3
	EndUnacked     End = 4
	EndKeepalive   End = 5
	EndSilence     End = 6
	EndUnreachable End = 7
	EndNode        End = 8
	EndOperator    End = 9
	EndDestroyed   End = 10
	EndRelay       End = 11
	EndNodeLost    End = 12
)

// Ending holds the name and description of one way that a connection can end (see End).
type Ending struct {
	End      End
	Name     string // metric label and value of the ended_by field; matches [a-z_]+
	Abnormal bool   // the connection failed rather than being closed deliberately
	Sentence string // human-readable description
}

// Ends describes every way that a connection can end, in the numeric order of the End
// values.
var Ends = [...]Ending{
	{EndUnknown, "unknown", false, "It is not known how the connection ended."},
	{EndClose, "client_close", false, "The client sent a close frame."},
	{EndFIN, "client_fin", true, "The client closed the TCP connection without sending a close frame. The client process exited or was killed, or a load balancer closed the connection."},
	{EndReset, "client_reset", true, "The node received a TCP reset. The client aborted the connection, or a firewall or NAT device dropped it."},
	{EndUnacked, "unacked", true, "The client did not acknowledge the data sent to it. The client's device or network went offline."},
	{EndKeepalive, "keepalive", true, "TCP keepalive probes went unanswered. The client's device or network went offline."},
	{EndSilence, "silence", true, "The client's device acknowledged the data, but the client application did not respond in time. The application was hung, suspended or stopped."},
	{EndUnreachable, "unreachable", true, "A router or the node's host reported that the client was unreachable."},
	{EndNode, "node", false, "The node closed the connection. The close cause gives the reason."},
	{EndOperator, "operator", false, "An operator or the backend ended the connection."},
	{EndDestroyed, "destroyed", true, "The socket was destroyed on the node's host, for example with ss -K."},
	{EndRelay, "relay", true, "The connection was relayed through another node, and the link between the nodes failed."},
	{EndNodeLost, "node_lost", true, "The cluster lost contact with the node."},
}

// EndNumber converts a stored number to an End. It returns EndUnknown for an unknown
// number, such as one written by a later version.
func EndNumber(n uint32) End {
	if n < uint32(len(Ends)) {
		return End(n)
	}
	return EndUnknown
}

// Of returns the name and description of e from the Ends table.
func (e End) Of() Ending { return Ends[EndNumber(uint32(e))] }

// String returns the name of e.
func (e End) String() string { return e.Of().Name }

// ClosedBy returns the End value to record for a connection that the node closed with code
// c. The argument describes what the node observed on the socket. If the client stopped
// sending or reading, the argument distinguishes a network failure from an unresponsive
// application.
func (c Code) ClosedBy(saw End) End {
	switch c {
	case Kicked:
		return EndOperator
	case PongTimeout, ConnectTimeout, SlowConsumer:
		switch {
		case saw == EndUnacked, saw == EndKeepalive, saw == EndUnreachable:
			return saw
		case c == SlowConsumer:
		case saw == EndRelay: // only the node that accepted the client's socket can observe that socket
			return EndUnknown
		default:
			return EndSilence
		}
	case NodeLost:
		return EndNodeLost
	}
	return EndNode
}
