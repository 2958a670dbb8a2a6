package statemap

import (
	"math"

	clientv1 "hawser/proto/client/v1"
	"hawser/proto/support/mergepatch"
	statev1 "hawser/proto/support/statemap/v1"
	"hawser/proto/support/status"
)

// createdInPlan is the creation sequence number of a key whose record is not stored yet. It is
// later than every fence.
const createdInPlan = math.MaxUint64

// addOperation checks one operation against the drafts and records its changes.
func (p *Plan) addOperation(op *clientv1.Operation, w Writer) error {
	d := p.find(op.Key)
	switch {
	case op.Fence != 0 && (d.status == notStream || d.created > op.Fence):
		return errReplaced(op.Key)
	case w.CancelOnly && !d.exists && op.Op == OpEnd:
		return failf(status.Conflict, "cannot cancel key %q because it does not exist", op.Key)
	case w.CancelOnly && (op.Op != OpEnd || op.Status != Cancelled || op.Failed || !d.cancellable):
		return failf(status.Forbidden, "permission denied: this client may only cancel keys that were created as cancellable")
	case op.Op == OpCheck:
		return p.checkVersion(op, d)
	case w.Session != "" && d.session != "" && d.session != w.Session:
		return failf(status.Forbidden, "key %q belongs to another session until that session leaves or its lease expires; include the session id in the names of ephemeral keys", op.Key)
	case d.exists && d.status == notStream && (op.Op == OpAppend || op.Op == OpEnd):
		return failf(status.Conflict, "cannot %s key %q because it was not created by an append", op.Op, op.Key)
	case d.exists && op.Ephemeral && w.Session != d.session:
		return failf(status.Conflict, "cannot make key %q ephemeral because it already exists as a shared key", op.Key)
	case !d.exists && p.streamed[op.Key] && (op.Op == OpAppend || op.Op == OpEnd):
		// The updates of a record share one position, so the fence of the key's previous writer
		// would admit that writer to the new key.
		return ErrPlanFull
	}
	switch op.Op {
	case OpSet:
		return p.addSet(op, w)
	case OpPatch:
		return p.addPatch(op, d)
	case OpIncrement:
		return p.addIncrement(op, d)
	case OpAppend:
		return p.addAppend(op, d)
	case OpEnd:
		return p.addEnd(op, d)
	}
	if d.exists {
		p.delete(op.Key)
	}
	return nil
}

func (p *Plan) addSet(op *clientv1.Operation, w Writer) error {
	d := draft{exists: true, value: value{data: op.Data}}
	if op.Ephemeral {
		if w.Session == "" {
			return failf(status.BadRequest, "only a client can set an ephemeral key; use ttl_ms instead")
		}
		d.session, d.user, d.deadlines[lease] = w.Session, w.User, p.options.NowMs+p.options.LeaseMs
		p.ephemeral[w.Session] = append(p.ephemeral[w.Session], op.Key)
	}
	p.setExpiry(&d, op)
	p.put(op.Key, d, statev1.Change_KIND_SET, op.Data)
	return nil
}

func (p *Plan) addPatch(op *clientv1.Operation, d draft) error {
	switch {
	case !d.exists:
		return failf(status.Conflict, "cannot patch key %q because it does not exist", op.Key)
	case d.status != notStream || !mergepatch.IsObject(d.data):
		return failf(status.Conflict, "cannot patch key %q because its value is not an object", op.Key)
	}
	p.patchedBytes += len(d.data)
	if err := d.patch(op.Data); err != nil {
		return failf(status.Conflict, "cannot patch key %q: %v", op.Key, err)
	}
	p.setExpiry(&d, op)
	p.put(op.Key, d, statev1.Change_KIND_PATCH, op.Data)
	return nil
}

// checkVersion accepts any position since the key's last change. A node does not know the exact
// version of a key that it has loaded from a snapshot of an earlier release.
func (p *Plan) checkVersion(op *clientv1.Operation, d draft) error {
	switch {
	case op.Version == 0 && d.exists:
		return failf(status.Conflict, "key %q already exists", op.Key)
	case op.Version == 0:
		return nil
	case !d.exists:
		return failf(status.Conflict, "key %q does not exist", op.Key)
	case d.version > op.Version || op.Version > p.base.version || op.Incarnation != "" && op.Incarnation != p.options.Epoch:
		return failf(status.Conflict, "key %q has changed since version %d", op.Key, op.Version)
	}
	return nil
}

// addIncrement records the sum as a set, which every release and every client can apply.
func (p *Plan) addIncrement(op *clientv1.Operation, d draft) error {
	if !d.exists {
		d.exists, d.data = true, []byte("0")
	}
	err := errNotNumber
	if d.status == notStream {
		d.data, err = addNumbers(d.data, op.Data)
	}
	if err != nil {
		return failf(status.Conflict, "cannot increment key %q because %v", op.Key, err)
	}
	p.setExpiry(&d, op)
	p.put(op.Key, d, statev1.Change_KIND_SET, d.data)
	return nil
}

func (p *Plan) addAppend(op *clientv1.Operation, d draft) error {
	text, fits := d.newText(op)
	switch ended := d.exists && d.status != streaming; {
	case ended && fits && text == "" && (op.Text != "" || op.Offset != nil && d.status == done):
		return nil // a retry
	case ended:
		return errEnded(op.Key, d.status)
	case !fits && op.GetOffset() > uint64(d.length()):
		return failf(status.Conflict, "offset %d is past the end of key %q, whose length is %d bytes", op.GetOffset(), op.Key, d.length())
	case !fits:
		return failf(status.Conflict, "the text at offset %d differs from the stored text of key %q, whose length is %d bytes", op.GetOffset(), op.Key, d.length())
	}
	kind := statev1.Change_KIND_APPEND
	if !d.exists {
		d.exists, d.status, d.cancellable, d.created = true, streaming, op.Cancellable, createdInPlan
	} else if text == "" {
		kind = statev1.Change_KIND_RENEW
	}
	d.added, d.deadlines[lease] = append(d.added, text...), p.options.NowMs+p.options.LeaseMs
	if op.TtlMs != 0 {
		d.ttlMs = int64(op.TtlMs)
	}
	p.put(op.Key, d, kind, []byte(text))
	return nil
}

func (d *draft) length() int { return len(d.data) + len(d.added) }

// newText returns the part of an append that the draft does not contain yet. The result is
// false if the append leaves a gap or contradicts the draft.
func (d *draft) newText(op *clientv1.Operation) (text string, fits bool) {
	if op.Offset == nil {
		return op.Text, true
	}
	if *op.Offset > uint64(d.length()) {
		return "", false
	}
	text, skip := op.Text, int(*op.Offset)
	for _, part := range [...][]byte{d.data, d.added} {
		stored := part[min(skip, len(part)):]
		skip -= len(part) - len(stored)
		n := min(len(stored), len(text))
		if string(stored[:n]) != text[:n] {
			return "", false
		}
		text = text[n:]
	}
	return text, true
}

func (p *Plan) addEnd(op *clientv1.Operation, d draft) error {
	final := done
	if op.Status == Cancelled {
		final = cancelled
	}
	switch differs := op.Offset != nil && *op.Offset != uint64(d.length()); {
	case differs && d.exists && d.status != streaming:
		return errEnded(op.Key, d.status)
	case differs:
		return failf(status.Conflict, "cannot end key %q at offset %d because its length is %d bytes", op.Key, *op.Offset, d.length())
	case !d.exists:
		p.put(op.Key, draft{exists: true, value: value{status: final, failed: op.Failed, created: createdInPlan}}, statev1.Change_KIND_SET, nil)
	case d.status == streaming:
		d.failed = op.Failed
		p.end(op.Key, d, final)
	case d.status == cancelled && final == done:
		return errEnded(op.Key, d.status)
	}
	return nil
}

func (p *Plan) end(key string, d draft, final statev1.Change_Status) {
	d.status, d.deadlines[lease] = final, 0
	if d.ttlMs != 0 {
		d.deadlines[expiry], d.ttlMs = p.options.NowMs+d.ttlMs, 0
	}
	p.put(key, d, statev1.Change_KIND_END, nil)
}

func (p *Plan) delete(key string) { p.put(key, draft{}, statev1.Change_KIND_DELETE, nil) }

func (p *Plan) setExpiry(d *draft, op *clientv1.Operation) {
	if op.TtlMs != 0 {
		d.deadlines[expiry] = p.options.NowMs + int64(op.TtlMs)
	}
}

func errReplaced(key string) error { return failf(CodeEnded, "key %q was deleted or replaced", key) }

func errEnded(key string, final statev1.Change_Status) error {
	if final == cancelled {
		return failf(CodeEnded, "key %q was cancelled", key)
	}
	return failf(CodeEnded, "key %q has ended and is done", key)
}
