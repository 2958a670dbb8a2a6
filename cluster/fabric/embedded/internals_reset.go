package embedded

import (
	"reflect"
	"unsafe"

	"github.com/nats-io/nats-server/v2/server"
)

// This file calls an unexported method of nats-server. The linker checks only the names, so
// compare the signature when you update nats-server. See INTERNALS.md.

//go:linkname resetClusteredState github.com/nats-io/nats-server/v2/server.(*stream).resetClusteredState
func resetClusteredState(stream unsafe.Pointer, group server.RaftNode, cause error) bool

// errFirstSequenceMismatch is the only cause for which resetClusteredState also deletes the messages.
//
//go:linkname errFirstSequenceMismatch github.com/nats-io/nats-server/v2/server.errFirstSequenceMismatch
var errFirstSequenceMismatch error

// discardReplica makes the server delete its replica of a stream and copy the leader's, both in the
// background. It returns false if the server refuses.
func discardReplica(stream storeOwner, group server.RaftNode) bool {
	return resetClusteredState(reflect.ValueOf(stream).UnsafePointer(), group, errFirstSequenceMismatch)
}
