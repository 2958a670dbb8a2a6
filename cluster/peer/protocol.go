package peer

import "slices"

// The protocols that a Port supports.
const (
	Raft   = "raft"   // Raft traffic between voters
	Relay  = "relay"  // client connections relayed to their home node
	Admin  = "admin"  // HTTP/1.1 between nodes, for commands and ring requests
	Uplink = "uplink" // NATS connections to the server of a core node
	probe  = "probe"  // handled by the Port itself
)

// protocols lists all supported protocols.
var protocols = []string{Raft, Relay, Admin, Uplink, probe}

// alpnName returns the ALPN name (RFC 7301) of a protocol.
func alpnName(protocol string) string { return "hawser-" + protocol + "/1" }

// protocolFromALPN returns the protocol with the given ALPN name, or "" if there is none.
func protocolFromALPN(name string) string {
	for _, p := range protocols {
		if alpnName(p) == name {
			return p
		}
	}
	return ""
}

func allALPNNames() []string {
	all := make([]string, len(protocols))
	for i, p := range protocols {
		all[i] = alpnName(p)
	}
	return all
}

func isKnownProtocol(protocol string) bool { return slices.Contains(protocols, protocol) }
