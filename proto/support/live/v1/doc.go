// Package livev1 contains the messages with which a node fetches the publications without history
// and the direct messages that it has missed. The code is generated from live.proto.
package livev1
