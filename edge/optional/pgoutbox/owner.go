package pgoutbox

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"
)

// ErrInUse is the error of TakeOver while another cluster holds the lease.
var ErrInUse = errors.New("another cluster is running the outbox")

const takeOverAdvice = `if it should belong to this cluster, run "hawser outbox take-over", ` +
	`and otherwise remove outbox.url`

// owner identifies the cluster that an outbox belongs to. The name is the one in that cluster's leases.
type owner struct{ id, name string }

func parseOwner(text string) owner {
	id, name, _ := strings.Cut(text, " ")
	return owner{id, name}
}

func (o owner) String() string { return o.id + " " + o.name }

// newClaim returns this process's claim to a lease. The name of the process starts with the cluster's ID.
func (w *Worker) newClaim(former lease) claim {
	own := owner{id: w.deps.ClusterID(), name: w.deps.Cluster}
	return claim{owner: own, node: w.deps.Node, process: own.id + " " + w.process, former: former}
}

// isFromCluster reports whether the lease names the cluster with that ID.
func (l lease) isFromCluster(id string) bool { return strings.HasPrefix(l.process, id+" ") }

// compete reads the lease, and takes it if this node should. It returns a foreignError if the outbox
// belongs to another installation.
func (w *Worker) compete(ctx context.Context, db *database) (held bool, err error) {
	l, err := db.readLease(ctx)
	c := w.newClaim(l)
	if err != nil || c.owner.id == "" {
		return false, err
	}
	if w.provesStranger(c) {
		w.stranger = l.process
	}
	w.lastLease = l
	isStranger := l.process != "" && l.process == w.stranger
	if err := w.checkOwner(c, isStranger); err != nil {
		return false, err
	}
	c.preempts = isStranger || l.process == c.process
	mustAwaitExpiry := l.isLive && !c.preempts
	if mustAwaitExpiry || !w.deps.IsReady() {
		return false, nil
	}
	if isStranger {
		w.reportIntruder(l.node)
	}
	return db.acquire(ctx, c)
}

// provesStranger reports whether the lease has just been renewed by a process that cannot be in this
// cluster, whatever its names are.
func (w *Worker) provesStranger(c claim) bool {
	l := c.former
	isRenewed := l.isLive && l.process == w.lastLease.process && l.expiresUnix > w.lastLease.expiresUnix
	switch {
	case !isRenewed || l.process == c.process:
		return false
	case l.isFromCluster(c.owner.id):
		return l.node == c.node
	}
	return true
}

// foreignError explains why the outbox is not this cluster's.
type foreignError string

func (e foreignError) Error() string { return string(e) + "; " + takeOverAdvice }

// checkOwner returns a foreignError unless the outbox is this cluster's or nobody's. An outbox
// without a recorded owner belongs to the cluster whose member held the lease last.
func (w *Worker) checkOwner(c claim, isStranger bool) error {
	l, isRecorded := c.former, c.former.owner.id != ""
	name := c.owner.name
	if isRecorded {
		name = l.owner.name
	}
	switch isOwnLease := l.isFromCluster(c.owner.id); {
	case isRecorded && l.owner.id != c.owner.id:
		return foreignError(fmt.Sprintf(
			"the table belongs to cluster %q with the ID %s, but this cluster has the ID %s",
			name, l.owner.id, c.owner.id))
	case !l.exists:
	case l.name != name: // it was moved to a cluster that does not record itself as the owner
		return foreignError(fmt.Sprintf("the table belongs to cluster %q, not to %q", l.name, c.owner.name))
	case isOwnLease && isStranger:
		return foreignError(fmt.Sprintf(
			"the table belongs to a machine that runs a copy of the data directory of node %q", l.node))
	case isRecorded || isOwnLease: // the table is this cluster's
	case isStranger || !w.deps.IsMember(l.node):
		return foreignError(fmt.Sprintf("the table belongs to node %q of another cluster with the name %q",
			l.node, l.name))
	}
	return nil
}

// reportIntruder reports that a node that ignores the recorded owner has had the lease.
func (w *Worker) reportIntruder(node string) {
	w.deps.Log.Warn("a node of another cluster has run rows of the outbox; remove outbox.url from that cluster",
		"other_node", node)
	w.status.update(func(s *status) { s.intruder, s.intruderAt = node, time.Now() })
}

// TakeOver makes this cluster the owner of an outbox, and returns its ID and that of the former owner.
// Unless force is true, it returns ErrInUse if the former owner is running. It is safe for concurrent use.
func (w *Worker) TakeOver(ctx context.Context, url string, force bool) (id, former string, err error) {
	db, err := connect(ctx, url)
	if err != nil {
		return "", "", err
	}
	defer db.close()
	for held := false; !held; {
		l, err := db.readLease(ctx)
		c := w.newClaim(l)
		isRefused := w.checkOwner(c, false) != nil || w.isRefused()
		id, former = c.owner.id, l.owner.id
		switch {
		case err != nil:
			return "", "", err
		case id == "":
			return "", "", errors.New("this node has not joined a cluster yet")
		case l.process == c.process && l.owner == c.owner && l.name == c.owner.name, !isRefused && former == id:
			return id, former, nil
		case isRefused && l.isLive && !force:
			return "", "", fmt.Errorf("%w on its node %q", ErrInUse, l.node)
		}
		c.preempts = true
		if held, err = db.acquire(ctx, c); err != nil {
			return "", "", err
		}
	}
	w.deps.Log.Info("this cluster has taken over the outbox", "former_owner", former)
	return id, former, nil
}

// isRefused reports whether Run has most recently found the outbox to be another installation's.
func (w *Worker) isRefused() bool {
	w.status.mu.Lock()
	defer w.status.mu.Unlock()
	return w.status.isForeign
}
