package ring

import (
	"google.golang.org/protobuf/proto"

	clusterv1 "hawser/proto/cluster/v1"
)

// TicketSet is the command set that introduced SetTicketKeys. A voter that only supports an
// earlier set would halt on that command.
const TicketSet = 2

// setTicketKeys replaces the TLS session ticket keys. Each key set is derived from the
// previous one, so if two updates race, one of them must be rejected.
func (ch *change) setTicketKeys(k *clusterv1.TicketKeys) outcome {
	if have := ch.state.GetCommandSet(); have < TicketSet {
		return unsupportedOutcome("TLS session ticket keys require command set %d, but the cluster uses %d; upgrade every node, then raise the command set", TicketSet, have)
	}
	if have := ch.state.GetTicketKeys().GetGeneration(); k.GetGeneration() != have+1 {
		return conflictOutcome("the TLS session ticket keys have changed: the current generation is %d, so the next one cannot be %d; read the current keys and retry", have, k.GetGeneration())
	}
	if n := len(k.GetKeys()); n == 0 || n > MaxTicketKeys {
		return invalidOutcome("got %d TLS session ticket keys, but the number must be between 1 and %d", n, MaxTicketKeys)
	}
	for _, one := range k.GetKeys() {
		if o := checkID("TLS session ticket key ID", one.GetId()); !o.ok() {
			return o
		}
		if n := len(one.GetWrapped()); n == 0 || n > MaxWrappedKeyBytes {
			return invalidOutcome("TLS session ticket key %s is %d bytes long, but its length must be between 1 and %d bytes", one.GetId(), n, MaxWrappedKeyBytes)
		}
	}
	ch.state.TicketKeys = proto.CloneOf(k)
	return done
}
