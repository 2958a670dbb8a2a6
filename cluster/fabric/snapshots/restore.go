package snapshots

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strconv"

	"github.com/klauspost/compress/s2"
	"github.com/nats-io/nats-server/v2/server/archive"
	"github.com/nats-io/nats.go/jetstream"
	"github.com/nats-io/nuid"

	"hawser/cluster/fabric/streams"
)

// chunkBytes is the size in which NATS itself sends snapshots.
const chunkBytes = 128 << 10

// maxBatches has the limit on a batch for each attempt of a restore. Three attempts allow for an election, and for a
// node that was already creating the stream when the restore began. The limits fall, because an attempt also fails
// if the disk suddenly becomes much slower.
var maxBatches = [...]int{2048, 256, 16}

// Restore replaces a stream with a parked copy of a snapshot that Save has written. It calls open
// for each attempt. Nothing else may create or update the stream until Activate has returned.
func (s *Store) Restore(ctx context.Context, p *Plan, open func() io.Reader) (err error) {
	for _, maxBatch := range maxBatches {
		if err = s.deleteStream(ctx, p.Saved.Name()); err == nil {
			err = s.sendSnapshot(ctx, p, open(), maxBatch)
		}
		if err == nil || ctx.Err() != nil {
			break
		}
	}
	if err != nil {
		return fmt.Errorf("stream %s: %w", p.Saved.Name(), err)
	}
	return nil
}

// deleteStream repeats its request after a timeout. NATS deletes a stream whose leader has failed,
// but does not confirm the deletion.
func (s *Store) deleteStream(ctx context.Context, name string) error {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	for {
		attempt, done := context.WithTimeout(ctx, streams.CheckTimeout)
		err := s.request(attempt, s.apiPrefix+"STREAM.DELETE."+name, nil, nil)
		timedOut := err != nil && attempt.Err() != nil
		done()
		switch {
		case streams.HasCode(err, jetstream.JSErrCodeStreamNotFound):
			return nil
		case !timedOut || ctx.Err() != nil:
			return err
		}
	}
}

// restoredState is the part of a stream's state that NATS needs for a restore.
type restoredState struct {
	Messages uint64 `json:"messages"`
	Bytes    uint64 `json:"bytes"`
	FirstSeq uint64 `json:"first_seq"`
	LastSeq  uint64 `json:"last_seq"`
}

func (s *Store) sendSnapshot(ctx context.Context, p *Plan, snapshot io.Reader, maxBatch int) error {
	saved := p.Saved
	state := restoredState{min(saved.Messages, saved.LastSeq+1-saved.FirstSeq), saved.Bytes, saved.FirstSeq, saved.LastSeq}
	var begun struct {
		Subject string `json:"deliver_subject"`
	}
	if err := s.request(ctx, s.apiPrefix+"STREAM.RESTORE."+saved.Name(), encode(map[string]any{"config": s.parkedConfig(p), "state": state}), &begun); err != nil {
		return err
	}
	chunks := newPacer(min(chunkBytes, int(s.connection.MaxPayload())), maxBatch, func(chunk []byte) error {
		return s.request(ctx, begun.Subject, chunk, nil)
	})
	var err error
	if saved.Opaque {
		_, err = io.Copy(chunks, snapshot)
	} else {
		err = completeSnapshot(chunks, snapshot, state)
	}
	if err == nil {
		err = chunks.Flush()
	}
	// An empty chunk ends the snapshot. After an error, it makes NATS give up without a timeout.
	if ended := s.request(ctx, begun.Subject, nil, nil); err == nil {
		err = ended
	}
	return err
}

// completeSnapshot puts the state before the copied messages and the final marker after them. It
// omits the messages that had expired by the end of the backup, because their successors may be
// missing.
func completeSnapshot(w *pacer, messages io.Reader, state restoredState) error {
	compressor := s2.NewWriter(w, s2.WriterConcurrency(1))
	in, out, text := archive.NewReader(s2.NewReader(messages)), archive.NewWriter(compressor), encode(state)
	if err := out.WriteHeader(&archive.Header{Name: "state.json", PayloadSize: int64(len(text))}); err != nil {
		return err
	}
	if _, err := out.Write(text); err != nil {
		return err
	}
	buffer := make([]byte, 32<<10)
	for {
		h, err := in.Next()
		if err == io.EOF {
			return errors.Join(out.WriteHeader(new(archive.Header)), out.Close(), compressor.Close())
		}
		if err == nil && h.Sequence >= state.FirstSeq {
			if err = out.WriteHeader(h); err == nil {
				_, err = io.CopyBuffer(out, in, buffer)
			}
			if err == nil && w.add(h.HeaderSize+h.PayloadSize) {
				err = errors.Join(compressor.Flush(), w.endBatch())
			}
		}
		if err != nil {
			return err
		}
	}
}

// Subjects returns the subjects of the messages in a parked stream.
func (s *Store) Subjects(ctx context.Context, p *Plan) (all []string, err error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	stream, err := s.api.Stream(ctx, p.Saved.Name())
	var info *jetstream.StreamInfo
	if err == nil {
		info, err = stream.Info(ctx, jetstream.WithSubjectFilter(">"))
	}
	if err != nil {
		return nil, fmt.Errorf("stream %s: %w", p.Saved.Name(), streams.ExplainError(err))
	}
	for subject := range info.State.Subjects {
		all = append(all, subject)
	}
	return all, nil
}

// Activate allows the nodes to use a parked stream. A history or state stream gets a new epoch,
// because it will reuse the sequence numbers of the messages that followed the backup. The journal
// keeps its identity, to which the positions of its readers refer.
func (s *Store) Activate(ctx context.Context, p *Plan) error {
	name, c := p.Saved.Name(), p.config
	info, err := s.fetchInfo(ctx, name)
	switch {
	case err != nil:
		return err
	case !p.isParked(info) || info.State.LastSeq < p.Saved.LastSeq:
		return fmt.Errorf("stream %s was deleted or replaced during the restore", name)
	}
	c.Metadata[streams.MetadataEpoch] = nuid.Next()
	if name == s.JournalName() {
		c.Metadata = streams.MarkCarried(c.Metadata, info.Created, p.Saved.Created)
		c.Metadata[streams.MetadataRestoredThrough] = strconv.FormatUint(info.State.LastSeq, 10)
	}
	if err := s.request(ctx, s.apiPrefix+"STREAM.UPDATE."+name, encode(c), nil); err != nil {
		return fmt.Errorf("stream %s: %w", name, err)
	}
	return nil
}
