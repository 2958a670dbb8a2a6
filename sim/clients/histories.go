package clients

import (
	"context"
	"errors"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
)

// relayedSubjects matches the history streams to which the nodes pass publications on.
const relayedSubjects = "_hw.store.>"

// Histories returns the JetStream streams that store channel history, followed by the streams
// that store state channels.
func Histories(ctx context.Context, nc *nats.Conn) ([]jetstream.Stream, error) {
	js, err := jetstream.New(nc)
	if err != nil {
		return nil, err
	}
	var streams []jetstream.Stream
	var errs []error
	seen := make(map[string]bool)
	for _, subject := range []string{"hw.pub.>", relayedSubjects, stateSubjects} {
		names := js.StreamNames(ctx, jetstream.WithStreamListSubject(subject))
		for name := range names.Name() {
			if seen[name] {
				continue
			}
			seen[name] = true
			stream, err := js.Stream(ctx, name)
			streams, errs = append(streams, stream), append(errs, err)
		}
		errs = append(errs, names.Err())
	}
	return streams, errors.Join(errs...)
}

// DeleteHistory deletes the JetStream streams that Histories returns. A backend would
// clear the history in the same way. The leader recreates the streams.
func DeleteHistory(ctx context.Context, nc *nats.Conn) error {
	streams, err := Histories(ctx, nc)
	if err != nil {
		return err
	}
	js, err := jetstream.New(nc)
	errs := []error{err}
	for _, s := range streams {
		errs = append(errs, js.DeleteStream(ctx, s.CachedInfo().Config.Name))
	}
	return errors.Join(errs...)
}
