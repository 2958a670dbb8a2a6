package embedded

import (
	"errors"
	"io/fs"
	"net"
	"strings"

	"github.com/nats-io/nats-server/v2/server"

	"hawser/cluster/fabric/diskprobe"
)

// This file recognizes the events that nats-server reports only in its log or in the text of an error. See INTERNALS.md.

// removedLine is the message that nats-server 2.15.2 logs when it has been removed from the
// cluster and is about to disable JetStream (see processRemovePeer).
const removedLine = "JetStream being DISABLED, our server was removed from the cluster"

// isFailedWrite reports whether an error in a log line means that the disk has refused a write. The server then stops
// the replica until JetStream is restarted. The failure of a background write is not logged. Instead, the next message
// does not follow the last one in the store.
func isFailedWrite(format string, err error) bool {
	if failed, ok := errors.AsType[*fs.PathError](err); ok && failed.Op == "read" {
		return false // only one file may be damaged, which its replica's verdict covers
	}
	followsFailedWrite := errors.Is(err, server.ErrSequenceMismatch) && strings.Contains(format, "critical write error")
	_, isNetwork := errors.AsType[*net.OpError](err)
	return diskprobe.IsFault(err) && !isNetwork || followsFailedWrite
}

// isClosedListener reports whether the values of a log line describe a call of Accept on a closed
// listener. The server logs that error from its accept loop, and then retries without a pause
// (see acceptError).
func isClosedListener(values []any) bool {
	for _, value := range values {
		if err, ok := value.(*net.OpError); ok && err.Op == "accept" && errors.Is(err, net.ErrClosed) {
			return true
		}
	}
	return false
}

// isClosedRoute reports whether a notice says that a route has closed. The server logs it just before it removes the
// route (see markConnAsClosed).
func isClosedRoute(format string, values []any) bool {
	return strings.Contains(format, "%s connection closed") && len(values) > 0 && values[0] == "Router"
}

// copiedStream returns the name of the stream that a notice reports as copied from its leader, or "". A follower logs
// the notice before it counts the Raft snapshot as applied (see processSnapshot). Its leader logs the same notice.
// Neither holds a lock of the stream.
func copiedStream(format string, values []any) (name string) {
	if strings.HasPrefix(format, "Catchup for stream '%s > %s' complete") && len(values) > 1 {
		name, _ = values[1].(string)
	}
	return name
}

// damagedStream returns the name of the stream in which a log line reports an invalid record, and that error. A
// write fails in this way if it displaces such a record, and the server then stops the replica (see setWriteErr). A copy to a
// follower fails too (see runCatchup). A write stops the replica in the same way if the record's file has been deleted.
func damagedStream(format string, values []any) (name string, err error) {
	if !strings.Contains(format, "'%s > %s'") || len(values) < 3 {
		return "", nil
	}
	name, _ = values[1].(string)
	if err, _ = values[len(values)-1].(error); err == nil {
		return "", nil
	}
	// A mere read can also miss a file, if a limit has just removed its block (see errNoBlkData).
	lacksFile := strings.Contains(format, "critical write error") && err.Error() == "message block data missing"
	if !lacksFile && !isCorrupt(err) {
		return "", nil
	}
	return name, err
}

// skippingStream returns the name of the stream whose Raft entry does not follow its last message, or "" (see
// monitorStream and errLastSeqMismatch).
func skippingStream(format string, values []any) (name string) {
	if !strings.HasPrefix(format, "Error applying stream entries to '%s > %s'") || len(values) != 3 {
		return ""
	}
	if err, ok := values[2].(error); ok && err.Error() == "last sequence mismatch" {
		name, _ = values[1].(string)
	}
	return name
}

// isAbsent reports whether an error of a store means that a limit has removed the message, or that it is yet to come.
func isAbsent(err error) bool {
	return errors.Is(err, server.ErrStoreMsgNotFound) || errors.Is(err, server.ErrStoreEOF) ||
		err != nil && err.Error() == "deleted message"
}

// isCorrupt reports whether an error of a store means that a record is invalid (see errBadMsg and cacheLookupEx).
func isCorrupt(err error) bool {
	text := err.Error()
	return strings.Contains(text, "malformed or corrupt message") || strings.Contains(text, "sequence numbers for cache load")
}
