package driver

import (
	"bytes"
	"context"
	"fmt"

	"hawser/cluster/admin/api"
	"hawser/edge/node/config"
	"hawser/proto/support/ticks"
	"hawser/sim/event"
	"hawser/sim/fault"
)

// The scenario commands in this file make the cluster reuse an identifier: a node name, a
// node's incarnation number or a version of the placement ring.

// Replace crashes a node and removes it from the cluster. The node then rejoins with the
// same name and address but an empty disk.
func (d *Driver) Replace(ctx context.Context, f *fault.Fault) error {
	return d.Each(f, func(n *Node) error {
		if err := d.crashNode(n, false, "empty"); err != nil {
			return err
		}
		if !d.awaitRemoved(ctx, n) {
			d.recordNote(n, "the node could not be removed")
		}
		token, err := d.Admin().CreateToken(ctx, api.CreateToken{Voter: true})
		if err != nil {
			return fmt.Errorf("driver: create a join token for %s: %w", n.ID, err)
		}
		n.Config.Cluster.BootstrapExpect, n.Config.Cluster.JoinToken, n.Config.Cluster.Join = 0, config.Secret(token.Secret), nil
		for _, other := range d.All() {
			if other != n {
				n.Config.Cluster.Join = append(n.Config.Cluster.Join, "http://"+other.Admin)
			}
		}
		return d.launchAndWait(ctx, n)
	})
}

// awaitRemoved retries the removal of a dead node until the cluster has evicted the node.
// It reports whether the removal succeeded.
func (d *Driver) awaitRemoved(ctx context.Context, n *Node) bool {
	ctx, cancel := context.WithTimeout(ctx, ReadyTimeout)
	defer cancel()
	return ticks.Await(ctx, d.cfg.ReadyInterval, func() bool {
		_, err := d.Admin().RemoveNode(ctx, n.ID, false)
		return err == nil
	}) == nil
}

func (d *Driver) saveBackup(ctx context.Context, f *fault.Fault) error {
	var backup bytes.Buffer
	if err := d.Admin().Snapshot(ctx, &backup); err != nil {
		d.RecordEvent(event.Event{Kind: event.Note, Text: "no backup was saved: " + err.Error()})
		return nil
	}
	d.backups[f.ID] = backup.Bytes()
	return nil
}

func (d *Driver) restoreBackup(ctx context.Context, f *fault.Fault) error {
	backup, saved := d.backups[f.ID]
	if !saved {
		return nil
	}
	delete(d.backups, f.ID)
	if _, err := d.Admin().Restore(ctx, bytes.NewReader(backup)); err != nil {
		d.RecordEvent(event.Event{Kind: event.Note, Text: "the backup was not restored: " + err.Error()})
	}
	return nil
}
