// Package relay opens the connections between nodes on which clients are relayed. The
// node that a client reached asks its home with a RelayOpen, and the home answers with a
// RelayAnswer before a byte of the client leaves.
//
// Links has them: trunks (edge/transport/internal/trunk), which many clients share, and a stream for one
// client, as nodes before 0.2 take them. The tunnels on them are of the engines.
//
// A trunk has a goroutine, and those of edge/transport/internal/trunk, until Links.Close. Wait joins them.
//
// # Limits and their overflows
//
//	trunks to a node                 one for each CPU, 4 at most   clients take turns
//	time to open a connection        Config.Timeout                the client is served where it is
//	bytes of a RelayOpen             1 MiB                         the connection is closed
package relay
