package scenario

import "slices"

// Kind describes the behavior of a simulated client.
type Kind struct {
	Name    string
	Code    string // the fault ID that reports use for this client's misbehavior; empty for well-behaved clients
	Tiers   []Tier
	Hostile bool // disconnects and lost messages are not treated as violations for this kind of client
	Doc     string
}

// Kinds describes every type of simulated client, in the order used in the documentation.
var Kinds = []Kind{
	{Name: "sdk", Tiers: allTiers, Doc: "Uses the Go SDK as a normal application would."},
	{Name: "json", Tiers: socketTiers, Doc: "Uses the Go SDK with the JSON codec."},
	{Name: "no-backoff", Code: "F61", Tiers: allTiers, Hostile: true, Doc: "Reconnects immediately and ignores the delay that the server requests."},
	{Name: "slow-reader", Code: "F62", Tiers: allTiers, Hostile: true, Doc: "Reads very slowly."},
	{Name: "never-pong", Code: "F63", Tiers: allTiers, Hostile: true, Doc: "Never responds to pings."},
	{Name: "ping-flood", Code: "F64", Tiers: socketTiers, Hostile: true, Doc: "Sends pings as fast as possible."},
	{Name: "forged-token", Code: "F65", Tiers: socketTiers, Hostile: true, Doc: "Tries to resume sessions with tokens that are stale, forged or taken from another client."},
	{Name: "twin-session", Code: "F66", Tiers: allTiers, Hostile: true, Doc: "Resumes the same session on two different connections."},
	{Name: "half-handshake", Code: "F68", Tiers: socketTiers, Hostile: true, Doc: "Sends its WebSocket upgrade request one byte at a time and never finishes it."},
	{Name: "fragment-flood", Code: "F69", Tiers: socketTiers, Hostile: true, Doc: "Sends an endless stream of tiny message fragments."},
	{Name: "bad-frames", Code: "F17", Tiers: socketTiers, Hostile: true, Doc: "Sends invalid WebSocket frames."},
}

// KindNamed returns the client kind with the given name, or nil.
func KindNamed(name string) *Kind {
	if i := slices.IndexFunc(Kinds, func(k Kind) bool { return k.Name == name }); i >= 0 {
		return &Kinds[i]
	}
	return nil
}

func kindNames() []string {
	names := make([]string, len(Kinds))
	for i, k := range Kinds {
		names[i] = k.Name
	}
	return names
}
