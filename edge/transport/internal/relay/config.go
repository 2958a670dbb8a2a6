package relay

import (
	"time"

	"hawser/edge/frame"
	"hawser/edge/transport/tcp"
)

// Config holds the settings of an Entry or a Home.
type Config struct {
	// ClusterID and NodeID identify this node to its peers.
	ClusterID, NodeID string
	// OpenTimeout limits how long an entry node waits for the home node to accept a request.
	OpenTimeout time.Duration
	// RequestTimeout limits how long a home node waits for the RelayOpen on a new connection.
	RequestTimeout time.Duration
	// StallTimeout limits how long a write to a client or a peer may block.
	StallTimeout time.Duration
	// CloseTimeout limits how long a client may take to finish closing its connection.
	CloseTimeout time.Duration
	// Compression allows clients that negotiated permessage-deflate to be relayed.
	Compression bool
	// FrameLimits returns the limits for the frames of a newly relayed client.
	FrameLimits func(deflate bool) frame.Limits
}

// Recorder collects relay metrics. Its methods must be safe for concurrent use and must not
// block.
type Recorder interface {
	tcp.Recorder
	// TunnelOpened and TunnelClosed count the clients that this node relays to other nodes.
	TunnelOpened()
	TunnelClosed()
	// GuestOpened and GuestClosed count the clients that other nodes relay to this node.
	GuestOpened()
	GuestClosed()
	// Relayed counts the bytes that the entry node forwards in either direction.
	Relayed(bytes int)
	// Read records the size of one data frame received from a relayed client.
	Read(bytes int)
}
