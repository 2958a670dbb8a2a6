package backup

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"hawser/cluster/admin"
	"hawser/cluster/admin/api"
	"hawser/cluster/fabric/journal"
	"hawser/cluster/fabric/snapshots"
)

// A restore waits for the streams to be replicated for at most replicaTimeout, and for at most
// replicaPatience without progress.
const (
	replicaTimeout  = 10 * time.Minute
	replicaPatience = 30 * time.Second
)

// A restore holds the state of one call to Restore.
type restore struct {
	*Service
	id      string
	request admin.RestoreRequest
	backup  *upload
	change  *api.ChangeSettings // nil unless the settings are still to be restored
	store   *snapshots.Store    // nil if this cluster does not use JetStream
	result  api.Restored

	firstDataWarning int // the index in result.Warnings at which those of planData start

	plans        []*snapshots.Plan // the journal is last, so that it is unavailable only briefly
	journal      *snapshots.Plan   // nil unless the journal is replaced
	segments     []journal.Segment // the segments of the restored journal
	incarnations map[string]uint64 // the highest incarnation of each node in those segments
}

// Restore reads a backup and restores it. It must be called on the leader. It changes nothing if
// the backup is damaged or does not fit the cluster, in a dry run, or if the cluster has data
// and Overwrite is false. Once it has begun to make changes, only Close interrupts it.
func (s *Service) Restore(ctx context.Context, from io.Reader, request admin.RestoreRequest) (*api.Restored, error) {
	ctx, end, err := s.begin(ctx, "restore")
	if err != nil {
		return nil, err
	}
	defer end()
	r := &restore{
		Service: s,
		id:      rand.Text(),
		request: request,
		result:  api.Restored{DryRun: request.DryRun, Warnings: []string{}},
	}
	if r.backup, err = receive(from, s.DataDir); err != nil {
		return nil, err
	}
	defer r.backup.file.Close()
	defer r.closeStore()
	if err := r.plan(ctx); err != nil {
		return nil, r.refusal(err)
	}
	if request.DryRun {
		return &r.result, nil
	}
	began := time.Now()
	if err := r.apply(s.lifetime); err != nil {
		s.update(func() { s.stats.FailedRestores++ })
		s.Log.Warn("restore failed", "err", err)
		return nil, err
	}
	s.update(func() { s.stats.Restores++ })
	s.Log.Info("backup restored",
		"created", r.backup.Created, "streams", len(r.plans),
		"took", time.Since(began).Round(time.Millisecond).String())
	return &r.result, nil
}

// refusal converts an error that occurred before any change to the data.
func (r *restore) refusal(err error) error {
	reason, message, known := api.ReasonUnavailable, err.Error(), new(api.Error)
	switch {
	case errors.As(err, &known):
		reason, message = known.Reason, known.Message
	case errors.As(err, new(*snapshots.MismatchError)):
		reason = api.ReasonConflict
	}
	if version := r.result.SettingsVersion; version > 0 {
		message += fmt.Sprintf(
			"; the settings were restored as version %d, but the data was not, so repeat the restore", version)
	} else if !strings.Contains(message, "nothing was changed") { // a refused change of the settings already says so
		message += "; nothing was changed"
	}
	return api.Errorf(reason, "%s", message)
}

func (r *restore) closeStore() {
	if r.store != nil {
		r.store.Close()
		r.store = nil
	}
}

func summarize(items []string) string { return summarizeUpTo(5, items) }

func summarizeUpTo(shown int, items []string) string {
	if len(items) <= shown {
		return strings.Join(items, ", ")
	}
	return fmt.Sprintf("%s, and %d more", strings.Join(items[:shown], ", "), len(items)-shown)
}

func (r *restore) warn(format string, args ...any) {
	r.result.Warnings = append(r.result.Warnings, fmt.Sprintf(format, args...))
}

// plan checks the backup against the cluster and decides what to restore.
func (r *restore) plan(ctx context.Context) error {
	b := r.backup
	r.result.Backup = *b.describe()
	switch {
	case b.Cluster != r.Cluster:
		return api.Errorf(api.ReasonConflict, "the backup belongs to the cluster %.64q, but cluster.name is %q",
			b.Cluster, r.Cluster)
	case b.Prefix != r.Prefix:
		return api.Errorf(api.ReasonConflict, "the backup uses the subject prefix %.64q, but nats.prefix is %q",
			b.Prefix, r.Prefix)
	}
	if err := r.planConfiguration(ctx); err != nil {
		return err
	}
	if b.settings.GetClusterId() != r.View().State.GetClusterId() {
		if r.change != nil {
			r.warn(
				"a backup has no CA, admin tokens, TLS certificates or listen addresses, so this cluster keeps its own",
			)
			r.warn("this cluster will call any webhooks and hooks in the restored settings; " +
				"for a drill, block its access to them")
		}
		if len(b.settings.GetRegions().GetLinks()) > 0 {
			r.warn("the links to other regions are not restored; link this cluster to them again")
		}
	}
	r.firstDataWarning = len(r.result.Warnings)
	return r.planData(ctx)
}

// planData plans everything but the shared settings, and replaces any earlier plan.
func (r *restore) planData(ctx context.Context) (err error) {
	b := r.backup
	r.closeStore() // it has the channel rules of the time at which it was opened
	r.plans, r.journal = nil, nil
	r.result.Replaced = []string{}
	r.result.Warnings = r.result.Warnings[:r.firstDataWarning]
	isChannelStream := func(s *snapshots.Stream) bool { return s.Kind() != snapshots.KindJournal }
	willUseJetStream := r.change != nil && slices.ContainsFunc(b.Streams, isChannelStream)
	if r.usesJetStream() || willUseJetStream {
		if r.store, err = r.Fabric.OpenSnapshots(r.Journal); err != nil {
			return err
		}
		if r.change != nil {
			r.store.AssumeRulesOf(b.Streams)
		}
	}
	switch {
	case len(b.Streams) > 0 && r.store == nil:
		return api.Errorf(api.ReasonConflict,
			"the backup contains streams, but this cluster has no journal and no channel rule with history or state")
	case slices.ContainsFunc(b.Streams, func(s *snapshots.Stream) bool { return !s.Opaque }) &&
		!r.store.ReadsMessages():
		return api.Errorf(api.ReasonConflict,
			"the backup was taken with nats-server %.32s, and version %s cannot read its snapshots; upgrade NATS",
			b.NATSVersion, r.store.ServerVersion())
	}
	now, merged, absent, err := r.mergeSettings(ctx, b.settings)
	if err != nil {
		return err
	}
	if n := countChangedTenants(now, merged); n > 0 {
		r.result.Replaced = append(r.result.Replaced, "the settings of "+countOf(uint64(n), "tenant"))
	}
	// A new cluster has only defaults.
	if now.GetClusterId() == b.settings.GetClusterId() && changesPlacement(now, merged) {
		r.result.Replaced = append(r.result.Replaced, "the placement settings")
	}
	if len(absent) > 0 {
		r.warn("the weights and pinned sessions of these nodes are skipped because they are not in the cluster: %s",
			summarize(absent))
	}
	for _, saved := range b.Streams {
		if err := r.planStream(ctx, saved); err != nil {
			return err
		}
	}
	if r.journal != nil {
		r.plans = append(r.plans, r.journal)
	}
	if len(r.result.Replaced) > 0 && !r.request.Overwrite && !r.request.DryRun {
		return api.Errorf(api.ReasonPreconditionFailed, "the restore would replace %s", summarize(r.result.Replaced))
	}
	r.warnOfOtherStreams(ctx)
	return nil
}

// warnOfOtherStreams reports the streams that keep their data because the backup lacks them.
func (r *restore) warnOfOtherStreams(ctx context.Context) {
	if r.store == nil {
		return
	}
	names, _ := r.store.List(ctx) // fails only for a cluster that is not ready, which the restore may repair
	names = slices.DeleteFunc(names, func(name string) bool { return r.backup.offsets[streamPrefix+name] > 0 })
	if len(names) > 0 {
		r.warn("these streams are left unchanged because they are not in the backup: %s", summarize(names))
	}
}

func (r *restore) planStream(ctx context.Context, saved *snapshots.Stream) error {
	isJournal := saved.Name() == r.store.JournalName()
	if isJournal && r.Journal == nil {
		r.warn("the journal is skipped because journal.mode is off")
		return nil
	}
	p, err := r.store.Plan(ctx, saved)
	switch {
	case err != nil:
		return err
	case isJournal && p.Continues:
		r.warn("the journal does not need to be restored, because this cluster still has the same journal with all " +
			"later events")
		return nil
	case isJournal:
		r.journal = p
	default:
		r.plans = append(r.plans, p)
	}
	if p.Messages > 0 {
		r.result.Replaced = append(r.result.Replaced, countOf(p.Messages, "message")+" in stream "+saved.Name())
	}
	if p.Unresponsive {
		r.result.Replaced = append(r.result.Replaced, "all messages in stream "+saved.Name()+" (not responding)")
	}
	if p.Unused {
		r.warn("no channel rule uses stream %s; its channels become available, and it gets its other replicas, "+
			"when you add the rule", saved.Name())
	}
	if p.Expiring {
		r.warn("stream %s contains messages that are older than its retention period; they expire immediately",
			saved.Name())
	}
	return nil
}

// apply performs the restore.
func (r *restore) apply(ctx context.Context) error {
	if r.change != nil { // before the hold, because the leader must create the streams of the new rules
		if err := r.restoreConfiguration(ctx); err != nil {
			return err
		}
		if err := r.planData(ctx); err != nil {
			return r.refusal(err)
		}
	}
	release, err := r.holdStreams(ctx)
	defer func() { _ = release() }() // otherwise the hold expires
	if err == nil && r.store != nil {
		err = r.store.Reserve(ctx, r.plans)
	}
	if err != nil {
		return r.refusal(err)
	}
	if r.journal != nil {
		resume, err := r.PauseWebhooks(ctx)
		if err != nil {
			r.store.Abandon(ctx, r.plans)
			return r.refusal(err)
		}
		defer resume()
	}
	if err := r.replaceData(ctx); err != nil {
		if r.store != nil {
			r.store.Abandon(ctx, r.plans)
		}
		return api.Errorf(api.ReasonUnavailable,
			"the restore is incomplete, and some streams may be empty until you repeat it: %v", err)
	}
	// The data is in place, and the cluster completes the remaining work by itself if necessary.
	if err := errors.Join(release(), r.finishJournal(ctx)); err != nil {
		r.warn("%v", err)
	}
	r.awaitStreams(ctx)
	return nil
}

func (r *restore) replaceData(ctx context.Context) error {
	if err := r.restoreSettings(ctx, r.backup.settings); err != nil {
		return err
	}
	r.Access.Merge(ctx, r.backup.lists)
	if err := r.runStep(ctx, stepLists); err != nil {
		return err
	}
	for _, p := range r.plans {
		if err := r.store.Restore(ctx, p, func() io.Reader { return r.backup.openStream(p.Saved.Name()) }); err != nil {
			return err
		}
	}
	if err := r.readSegments(ctx); err != nil {
		return err
	}
	// No stream accepts messages until every node knows that its epochs are out of date.
	if err := r.runStep(ctx, stepReplaced); err != nil {
		return err
	}
	for _, p := range slices.Backward(r.plans) {
		if err := r.store.Activate(ctx, p); err != nil {
			return err
		}
	}
	return nil
}

func (r *restore) readSegments(ctx context.Context) error {
	if r.journal == nil {
		return nil
	}
	subjects, err := r.store.Subjects(ctx, r.journal)
	r.segments, r.incarnations = r.Journal.Segments(subjects), make(map[string]uint64)
	for _, c := range r.segments {
		r.incarnations[c.Node] = max(r.incarnations[c.Node], c.Incarnation)
	}
	return err
}

// finishJournal restores the positions of the journal's readers, and closes the connections that
// were open at the time of the backup.
func (r *restore) finishJournal(ctx context.Context) error {
	if r.journal == nil {
		return nil
	}
	for reader, mark := range r.backup.marks {
		if r.Marks == nil {
			break
		}
		err := retry(ctx, func(ctx context.Context) error { return r.Marks.Replace(ctx, reader, mark) })
		if err != nil {
			return fmt.Errorf("cannot restore the progress of the webhooks, so they receive only new events: %w", err)
		}
	}
	for _, c := range r.segments {
		err := retry(ctx, func(ctx context.Context) error { _, err := r.Journal.Seal(ctx, c); return err })
		if err != nil {
			return fmt.Errorf("the journal lists connections from the backup as open until the leader closes them: %w",
				err)
		}
	}
	return nil
}

// awaitStreams waits until the restored streams are usable and replicated, and reports the others.
func (r *restore) awaitStreams(ctx context.Context) {
	if err := r.runStep(ctx, stepReady); err != nil {
		r.warn("the streams are restored but not ready yet: %v", err)
	}
	if r.store == nil {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, replicaTimeout)
	defer cancel()
	for _, short := range r.store.AwaitReplicas(ctx, r.plans, replicaPatience) {
		r.result.Unreplicated = append(r.result.Unreplicated, short.String())
	}
	if len(r.result.Unreplicated) > 0 {
		r.Log.Warn("restored streams are not fully replicated yet", "streams", summarize(r.result.Unreplicated))
	}
}

// countOf returns a number with a noun in the singular or the plural.
func countOf(n uint64, noun string) string {
	if n == 1 {
		return "1 " + noun
	}
	return fmt.Sprintf("%d %ss", n, noun)
}
