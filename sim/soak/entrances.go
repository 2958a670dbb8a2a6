package soak

import (
	"context"
	"math/rand/v2"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"hawser/sim/testbed/ledger"
)

// entrance is a way in which a backend reaches a node.
type entrance struct {
	name       string
	credential credential
	// carries reports whether the entrance can publish on a feed with the guarantee of the feed's class.
	carries func(*feed) bool
	send    func(l *link, ctx context.Context, c call) error
	// onClientPort is true for a gateway that is called on the port for clients instead of the API port.
	onClientPort bool
	// lacksEvent and lacksTags are true for a gateway whose protocol cannot express that part of the metadata.
	lacksEvent, lacksTags bool
}

// call is a request to the application API. An entrance translates it to its own protocol.
type call struct {
	tenant, method string
	request        proto.Message
}

// entrances lists all entrances except for the outbox. If a run has no Combination, it uses only the HTTP
// API with protobuf.
var entrances = []*entrance{
	{name: "the HTTP API with protobuf", credential: apiKey, carries: anyFeed, send: (*link).sendProtobuf},
	{name: "the HTTP API with JSON", credential: apiKey, carries: anyFeed, send: (*link).sendJSON},
	{name: "a batch", credential: apiKey, carries: anyFeed, send: (*link).sendBatch},
	{name: "a broadcast", credential: apiKey, carries: hasPublications, send: (*link).sendBroadcast},
	{name: "gRPC", credential: apiKey, carries: anyFeed, send: (*link).sendGRPC},
	{name: "gRPC-Web", credential: apiKey, carries: anyFeed, send: (*link).sendGRPCWeb},
	{name: "Connect", credential: apiKey, carries: anyFeed, send: (*link).sendConnect},
	{
		name:       "the Centrifugo API",
		credential: apiKey,
		carries:    fitsCentrifugo,
		send:       (*link).sendCentrifugo,
		lacksEvent: true,
	},
	{
		name:         "the Centrifugo API on the client port",
		credential:   apiKey,
		carries:      fitsCentrifugo,
		send:         (*link).sendCentrifugo,
		onClientPort: true,
		lacksEvent:   true,
	},
	{
		name:       "the Centrifugo API with its own key",
		credential: centrifugoKey,
		carries:    fitsCentrifugo,
		send:       (*link).sendCentrifugo,
		lacksEvent: true,
	},
	{name: "the Pusher API", credential: pusherSecret, carries: fitsPusher, send: (*link).sendPusher, lacksTags: true},
	{
		name:         "the Pusher API on the client port",
		credential:   pusherSecret,
		carries:      fitsPusher,
		send:         (*link).sendPusher,
		onClientPort: true,
		lacksTags:    true,
	},
	{name: "the NATS subject hw.app", credential: natsPassword, carries: anyFeed, send: (*link).sendNATSCall},
	{name: "the NATS subject hw.pub", credential: natsPassword, carries: fitsStream, send: (*link).sendNATSStored},
	{name: "the NATS subject hw.fire", credential: natsPassword, carries: fitsFire, send: (*link).sendNATSFire},
}

// metadataOf returns as much of a number's metadata as the entrance can send.
func (e *entrance) metadataOf(n uint64) ledger.Metadata {
	m := ledger.MetadataOf(n)
	if e.lacksEvent {
		m.Event = ""
	}
	if e.lacksTags {
		m.Tags = nil
	}
	return m
}

func anyFeed(*feed) bool { return true }

func hasPublications(f *feed) bool { return f.Class != ledger.State && f.channel != directChannel }

func fitsCentrifugo(f *feed) bool { return hasPublications(f) && f.tenant == mainTenant }

// fitsPusher excludes the feeds that repeat a number, because the Pusher API has no idempotency keys.
func fitsPusher(f *feed) bool {
	neverRepeats := f.Class == ledger.Fire || f.Keyless
	return fitsCentrifugo(f) && neverRepeats
}

// fitsStream excludes the channels whose rules change, because P16 does not apply to direct writes.
func fitsStream(f *feed) bool { return f.Class == ledger.History && !f.changesRule() }

// fitsFire also excludes shared channels, on which a publication from NATS can arrive twice.
func fitsFire(f *feed) bool { return hasPublications(f) && strings.HasPrefix(f.channel, "live.") }

// entranceFor returns a random entrance for a number. All attempts to publish one number use the same entrance,
// because the entrances need not recognize each other's idempotency keys.
func (r *run) entranceFor(f *feed, number uint64) *entrance {
	if r.config.Combination == nil {
		return entrances[0]
	}
	if f.number != number {
		usable := slices.DeleteFunc(slices.Clone(entrances), func(e *entrance) bool { return !e.carries(f) })
		f.number, f.entrance = number, usable[rand.N(len(usable))]
	}
	return f.entrance
}
