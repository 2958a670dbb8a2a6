package backup

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"
	"time"

	"google.golang.org/protobuf/proto"

	"hawser/cluster/admin/api"
	"hawser/cluster/fabric/snapshots"
	"hawser/cluster/ring"
	clusterv1 "hawser/proto/cluster/v1"
)

// Save writes a backup to out. It must be called on the leader. If it fails after it has begun to
// write, the output ends with the error and does not pass Verify. If withSecrets is true, the
// caller must encrypt the output. Before Save writes, it calls warn for each kind of stream that it omits.
func (s *Service) Save(ctx context.Context, out io.Writer, withSecrets bool, warn func(string)) error {
	ctx, end, err := s.begin(ctx, "backup")
	if err != nil {
		return err
	}
	defer end()
	c := &contents{
		Manifest: Manifest{Created: time.Now().UTC(), Cluster: s.Cluster, Prefix: s.Prefix, Version: s.Version},
	}
	c.Warnings = slices.Concat(s.describeRetired(ctx), s.describeForeign(ctx))
	for _, warning := range c.Warnings {
		warn(warning)
	}
	if err := s.save(ctx, c, out, withSecrets); err != nil {
		s.update(func() { s.stats.FailedBackups++ })
		s.Log.Warn("backup failed", "err", err)
		return api.Errorf(api.ReasonUnavailable, "the backup failed: %v", err)
	}
	s.recordBackup(c.Created)
	s.Log.Info("backup written",
		"streams", len(c.Streams), "bytes", c.size, "took", time.Since(c.Created).Round(time.Millisecond).String(),
		"warnings", c.Warnings)
	return nil
}

func (s *Service) save(ctx context.Context, c *contents, out io.Writer, withSecrets bool) (err error) {
	var store *snapshots.Store
	var names []string
	if s.usesJetStream() {
		if store, err = s.Fabric.OpenSnapshots(s.Journal); err != nil {
			return err
		}
		defer store.Close()
		if names, err = store.List(ctx); err != nil {
			return err
		}
		c.NATSVersion = store.ServerVersion()
	}
	// The marks are read before the journal, so that none of them is past its end.
	if s.Marks != nil {
		if c.marks, err = s.Marks.LoadAll(ctx); err != nil {
			return err
		}
	}
	w := newWriter(out)
	if store != nil {
		err = c.writeStreams(w, names, func() ([]string, error) { return store.List(ctx) },
			func(name string) (*snapshots.Stream, error) { return store.Save(ctx, name, w) })
	}
	if err == nil {
		err = s.saveConfiguration(c, withSecrets)
	}
	if err == nil {
		// The settings are read after the streams, so that every stream has its tenant.
		c.settings, c.lists = s.Group.StateForBackup(), s.Access.Export()
		err = c.finish(w)
	}
	if err != nil {
		w.fail(err)
	}
	return err
}

// describeRetired returns a warning if retired streams, which a backup omits, may have data.
func (s *Service) describeRetired(ctx context.Context) []string {
	retired, err := s.Fabric.RetiredStreams(ctx)
	if err != nil && s.usesJetStream() {
		return []string{"the backup omits any retired streams: " + err.Error()}
	}
	var names []string
	for _, stream := range retired {
		if api.RetiredStream(stream).MayHaveData() {
			names = append(names, stream.Name)
		}
	}
	if len(names) == 0 {
		return nil
	}
	return []string{
		"the backup omits the retired streams, which hold the data of earlier channel rules: " + summarize(names),
	}
}

// maxForeignNames limits the length of the warning, which is also sent in an HTTP header.
const maxForeignNames = 25

// describeForeign returns a warning if backends have their own streams on the embedded servers. A restore
// could not replace those safely, because it cannot pause their publishers and consumers.
func (s *Service) describeForeign(ctx context.Context) []string {
	const omits, remedy = "the backup omits your own JetStream streams", `save each with "nats stream backup NAME DIR"`
	names, err := s.Fabric.ForeignStreams(ctx)
	switch {
	case err != nil:
		return []string{fmt.Sprintf("%s, which could not be listed (%v); %s", omits, err, remedy)}
	case len(names) == 0:
		return nil
	}
	for i, name := range names {
		names[i] = strconv.QuoteToASCII(name)
	}
	return []string{fmt.Sprintf("%s: %s; %s", omits, summarizeUpTo(maxForeignNames, names), remedy)}
}

func (s *Service) usesJetStream() bool { return s.Journal != nil || s.Fabric.HasStreams() }

// finish writes the sections that follow the streams, and ends the file.
func (c *contents) finish(w *writer) error {
	for _, name := range smallSections {
		data, err := c.encodeSection(name)
		if err != nil {
			return err
		}
		w.writeSection(name, data)
	}
	err := w.finish()
	c.size = w.written
	return err
}

// writeStreams writes the listed streams, and then those that have been created in the meantime. A
// tenant's new stream may have the only copy of state that was in a shared stream at first.
func (c *contents) writeStreams(
	w *writer,
	listed []string,
	list func() ([]string, error),
	saveStream func(name string) (*snapshots.Stream, error),
) error {
	if err := c.writeEach(w, listed, saveStream); err != nil {
		return err
	}
	now, err := list()
	if err != nil {
		return err
	}
	return c.writeEach(w, slices.DeleteFunc(slices.Clone(now), func(name string) bool {
		_, written := slices.BinarySearch(listed, name) // snapshots.Store.List sorts the names
		return written
	}), saveStream)
}

func (c *contents) writeEach(
	w *writer,
	streams []string,
	saveStream func(name string) (*snapshots.Stream, error),
) error {
	for _, name := range streams {
		w.begin(streamPrefix + name)
		saved, err := saveStream(name)
		if errors.Is(err, snapshots.ErrSkipped) {
			c.Warnings = append(c.Warnings, err.Error())
			continue
		}
		if err == nil {
			_, err = w.Write(nil) // an empty stream also needs its section
		}
		if err != nil {
			return err
		}
		c.Streams = append(c.Streams, saved)
	}
	return nil
}

func (c *contents) encodeSection(name string) ([]byte, error) {
	switch name {
	case sectionManifest:
		return json.Marshal(c.Manifest)
	case sectionConfig:
		return json.Marshal(c.configuration)
	case sectionMarks:
		return json.Marshal(c.marks)
	case sectionSettings:
		var b bytes.Buffer
		err := ring.WriteSnapshot(&b, c.settings)
		return b.Bytes(), err
	}
	return proto.Marshal(&clusterv1.BlocksAnswer{Blocks: *c.lists.bySection()[name]})
}
