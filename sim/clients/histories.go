package clients

import (
	"context"
	"errors"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
)

// Histories returns the JetStream streams that store channel history.
func Histories(ctx context.Context, nc *nats.Conn) ([]jetstream.Stream, error) {
	js, err := jetstream.New(nc)
	if err != nil {
		return nil, err
	}
	var streams []jetstream.Stream
	var errs []error
	names := js.StreamNames(ctx, jetstream.WithStreamListSubject("hw.pub.>"))
	for name := range names.Name() {
		stream, err := js.Stream(ctx, name)
		streams, errs = append(streams, stream), append(errs, err)
	}
	return streams, errors.Join(append(errs, names.Err())...)
}

// DeleteHistory deletes the JetStream streams that store channel history. A backend would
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
