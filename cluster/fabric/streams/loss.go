package streams

import (
	"encoding/hex"
	"maps"
	"strconv"
	"strings"

	"github.com/nats-io/nats.go/jetstream"
)

// This file defines what nodes and embedded servers tell each other about a power loss.

// metadataLost is the metadata key of a stream's LossRecord. Its value is the time, followed by the IDs.
const metadataLost = "hawser.lost"

// A LossRecord describes the latest power loss that has ended an epoch of a stream.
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

// A ReplicaQuery asks an embedded server for a ReplicaReport. Both are sent as JSON.
type ReplicaQuery struct {
	Stream    string `json:"stream"`
	ElectedAt int64  `json:"elected_at,omitempty"` // from the stream's LossRecord
}

// A ReplicaReport states whether one replica of a stream can be trusted.
type ReplicaReport struct {
	// Loss is empty if the replica has every message that it has acknowledged. Otherwise, it
	// identifies the server's power loss.
	Loss string `json:"loss,omitempty"`
	// IsComparing is true while the replica may have messages that the stream's leader has lost.
	IsComparing bool `json:"comparing,omitempty"`
}

// ReplicaSubject returns the subject on which the named server receives a ReplicaQuery.
func ReplicaSubject(prefix, server string) string {
	return "_" + prefix + ".power.replica." + hex.EncodeToString([]byte(server))
}

// LossSubject returns the subject on which a server repeats the ID of its power loss when it returns.
func LossSubject(prefix string) string { return "_" + prefix + ".power.lost" }

// RenewalSubject returns the subject that carries the name of each stream whose epoch an Inquiry has ended.
func RenewalSubject(prefix string) string { return "_" + prefix + ".power.renewed" }
