package placement

import (
	"errors"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"hawser/proto/support/backoff"
	"hawser/proto/support/ticks"
)

// This file keeps a member whose disk does not work from harming the others.

var errSuspended = errors.New("placement: this member is suspended because its disk does not work")

// SetSuspended cuts this member off from the others, or reconnects it. They continue as if it had crashed. A leader
// cannot hand over without its disk, and raft would keep sending its heartbeats. SetSuspended does not block.
func (g *Group) SetSuspended(isSuspended bool) { g.streams.isSuspended.Store(isSuspended) }

// termBackoff is the pause between the attempts to store a term.
var termBackoff = backoff.Policy{First: 50 * time.Millisecond, Max: time.Second}

// A patientStore is the stable store that raft uses. raft panics if it cannot store a new term, so the write is
// repeated until the disk works again.
type patientStore struct {
	raft.StableStore
	streams   *streams
	isRunning atomic.Bool // set when raft has started; nothing could end the attempts before that
}

// SetUint64 implements raft.StableStore.
func (p *patientStore) SetUint64(key []byte, value uint64) error {
	for pause := termBackoff.First; ; pause = termBackoff.Next(pause) {
		err := p.StableStore.SetUint64(key, value)
		if err == nil || !p.isRunning.Load() {
			return err
		}
		p.streams.log.Warn("cannot store the Raft term; retrying", "err", err)
		if !ticks.Sleep(p.streams.ctx, pause) {
			return nil // the streams are closed, so no other member learns of the term
		}
	}
}
