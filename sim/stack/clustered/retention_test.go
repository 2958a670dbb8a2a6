//go:build slow

package clustered

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"hawser/cluster/admin/api"
	appv1 "hawser/proto/app/v1"
)

// This file checks that a publication that is within all limits can be read after any crash.

// keptRule takes history_messages and history_bytes. Its stream is always stored in files, and is never damaged.
const keptRule = `  - {pattern: "kept:*", subscribe: allow, class: history, history_messages: %d, history_bytes: %d}
`

// The stream of keptRule is always more than two thirds full. Even with the highest limit, all of its channels
// together retain less than keptBytes. With the messages that the busy channel has displaced, its files hold more.
const (
	keptBytes                  = 256 << 10
	keptChannels, keptPadding  = 44, 4 << 10
	keptLimit, raiseBy, raises = 4, 2, 2 // history_messages
)

// fillKept gives each kept channel its only publication. The publications of the busy channel lie between them,
// so that no block file is deleted. A failed call is not repeated, because that could exceed keptBytes.
func (r *storageRun) fillKept(ctx context.Context) error {
	for pair := range slices.Chunk(r.record.kept, 2) {
		if err := r.write(ctx, r.nodes[0], keptPadding, pair[0], pair[1], r.record.busy); err != nil {
			return err
		}
	}
	return nil
}

// raiseLimit raises the history_messages of keptRule in the stored settings.
func (r *storageRun) raiseLimit(ctx context.Context) error {
	const format = "history_messages: %d, history_bytes: 256KiB"
	from, to := fmt.Sprintf(format, keptLimit+r.raised), fmt.Sprintf(format, keptLimit+r.raised+raiseBy)
	admin := r.admin(r.nodes...)
	document, err := admin.ExportSettings(ctx, api.ExportSettings{Secrets: true})
	if err != nil {
		return err
	}
	if !strings.Contains(document.Text, from) {
		return fmt.Errorf("the settings do not contain %q", from)
	}
	r.raised += raiseBy
	_, err = admin.ChangeSettings(ctx, api.ChangeSettings{Text: strings.Replace(document.Text, from, to, 1)})
	return err
}

// checkRetention reads every channel of keptRule. No publisher may be running.
func (r *storageRun) checkRetention(ctx context.Context) error {
	all := slices.Concat(r.record.kept, []*channel{r.record.busy}, r.record.purged, r.record.dormant)
	all = slices.DeleteFunc(all, func(c *channel) bool { return c.kind != keptKind })
	return r.readEach(ctx, all, func(ctx context.Context, m *member, c *channel) error {
		found, err := r.read(ctx, m, c, &appv1.HistoryRequest{Newest: true})
		if err == nil {
			r.record.checkRetained(c, m.id, found)
		}
		return err
	})
}

// readEach repeats a read of each channel on random nodes until it succeeds. The reads overlap, because virtual
// time costs CPU time even while the cluster is idle.
func (r *storageRun) readEach(
	ctx context.Context, channels []*channel, read func(context.Context, *member, *channel) error,
) error {
	var reading errgroup.Group
	reading.SetLimit(8)
	for _, c := range channels {
		reading.Go(func() error {
			err := eventually(ctx, func(ctx context.Context) error { return read(ctx, r.nodes[rand.N(len(r.nodes))], c) })
			if err != nil {
				return fmt.Errorf("reading %s: %w", c.name, err)
			}
			return nil
		})
	}
	return reading.Wait()
}

// checkRetained reports the writes that a channel must retain, but that a complete read has not found.
func (r *record) checkRetained(c *channel, node string, found []*write) {
	defer r.lock()()
	for _, w := range c.writes {
		if !w.isDurable || w.isPurge || w.mayBeRemoved() {
			continue
		}
		r.counts.Retained++
		if !slices.Contains(found, w) {
			r.ledger.Report("retention", "a read of %s on %s lacks %v, which is within all limits", c.name, node, w)
		}
	}
}

// mayBeRemoved reports whether a purge or enough publications to displace w may have been stored after it.
func (w *write) mayBeRemoved() bool {
	later := 0
	for _, other := range w.channel.writes {
		if other.index > w.index || !other.isConfirmed && w.began.Sub(other.ended) < storedWithin {
			if later++; other.isPurge || later >= keptLimit {
				return true
			}
		}
	}
	return false
}

// suspendDurability begins or ends a period whose confirmed writes and purges a majority of the replicas may lose.
// All other confirmed writes and purges must last.
func (r *record) suspendDurability(suspends bool) {
	defer r.lock()()
	if r.isSuspended {
		r.suspensionEnded = time.Now()
	}
	r.isSuspended = suspends
}
