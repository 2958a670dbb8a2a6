package streams

import (
	"context"
	"crypto/rand"
	"maps"
	"strconv"
	"strings"

	"github.com/nats-io/nats.go/jetstream"
)

// This file records in a stream's metadata that the stream has lost messages.

// metadataLost is the metadata key of a stream's LossRecord. Its value is the time, followed by the IDs.
const metadataLost = "hawser.lost"

// A LossRecord describes the latest occasion on which a stream lost its newest messages.
type LossRecord struct {
	// ElectedAt is when the stream elected a leader after the loss, in Unix nanoseconds. It is 0 if
	// the stream had only one replica.
	ElectedAt int64
	IDs       []string // the values of ReplicaReport.Loss that the new epoch accounts for
}

// LossRecordOf returns the zero value if the stream has no record.
func LossRecordOf(c jetstream.StreamConfig) LossRecord {
	at, ids, _ := strings.Cut(c.Metadata[metadataLost], " ")
	electedAt, _ := strconv.ParseInt(at, 10, 64)
	return LossRecord{ElectedAt: electedAt, IDs: strings.Fields(ids)}
}

// applyTo returns a copy of c with the record and a new epoch. All nodes that find the same loss choose
// the same epoch, so clients see one gap.
func (r LossRecord) applyTo(c jetstream.StreamConfig) jetstream.StreamConfig {
	at, ids := strconv.FormatInt(r.ElectedAt, 10), strings.Join(r.IDs, " ")
	metadata := map[string]string{}
	maps.Copy(metadata, c.Metadata)
	metadata[metadataLost] = at + " " + ids
	switch {
	case r.ElectedAt == 0:
		metadata[MetadataEpoch] = ids
	case r.ElectedAt != LossRecordOf(c).ElectedAt: // otherwise, the leader has kept its log since the last loss
		metadata[MetadataEpoch] = at
	}
	c.Metadata = metadata
	return c
}

// EndEpoch starts a new epoch of a stream whose replicas lack confirmed messages, and tells the nodes. If the stream
// has lost its latest messages, record describes that loss. Otherwise, it is nil.
func EndEpoch(
	ctx context.Context,
	api jetstream.JetStream,
	prefix string,
	c jetstream.StreamConfig,
	record *LossRecord,
) (*jetstream.StreamInfo, error) {
	metadata := map[string]string{}
	maps.Copy(metadata, c.Metadata)
	if record != nil {
		c = record.applyTo(c)
	} else {
		metadata[MetadataEpoch], c.Metadata = rand.Text(), metadata
	}
	stream, err := api.UpdateStream(ctx, c)
	if err != nil {
		return nil, err
	}
	return stream.CachedInfo(), api.Conn().Publish(RenewalSubject(prefix), []byte(c.Name))
}

// LossSubject returns the subject on which a server repeats the ID of its power loss when it returns.
func LossSubject(prefix string) string { return "_" + prefix + ".power.lost" }

// RenewalSubject returns the subject that carries the name of each stream whose epoch EndEpoch has ended.
func RenewalSubject(prefix string) string { return "_" + prefix + ".power.renewed" }
