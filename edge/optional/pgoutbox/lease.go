package pgoutbox

import (
	"context"
	"crypto/rand"
	"errors"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
)

const leaseTime = 5 * time.Second

// lease is what the database says about the outbox's owner and about the node that runs the rows.
type lease struct {
	owner owner // zero if none is recorded

	exists              bool
	name, node, process string // name is the cluster's
	expiresUnix         float64
	isLive              bool
}

const readLeaseSQL = `SELECT coalesce((SELECT value FROM hawser.outbox_origins WHERE name = 'owner'), ''),
		l.single IS NOT NULL, coalesce(l.cluster, ''), coalesce(l.node, ''), coalesce(l.process, ''),
		coalesce(date_part('epoch', l.expires_at), 0), coalesce(l.expires_at > clock_timestamp(), false)
	FROM (SELECT) one LEFT JOIN (SELECT * FROM hawser.outbox_lease LIMIT 1) l ON true`

func (d *database) readLease(ctx context.Context) (l lease, err error) {
	var owner string
	err = d.sendAlone(ctx, func(b *pgx.Batch) {
		b.Queue(readLeaseSQL).QueryRow(scanInto(&owner, &l.exists, &l.name, &l.node, &l.process,
			&l.expiresUnix, &l.isLive))
	})
	l.owner = parseOwner(owner)
	return l, err
}

// acquireSQL changes nothing if another process has taken the lease since it was read. The owner
// changes only together with the process, so that comparison covers the owner too.
const acquireSQL = `WITH acquired AS (
		INSERT INTO hawser.outbox_lease AS l (cluster, node, process, token, expires_at)
		VALUES ($1, $2, $3, $4, clock_timestamp() + make_interval(secs => $5))
		ON CONFLICT (single) DO UPDATE SET cluster = $1, node = $2, process = $3, token = $4, expires_at = excluded.expires_at
		WHERE l.process = $6 AND ($7 OR l.expires_at <= clock_timestamp())
		RETURNING ctid AS tid
	), owned AS (
		INSERT INTO hawser.outbox_origins AS o (name, value) SELECT 'owner', $8 FROM acquired
		ON CONFLICT (name) DO UPDATE SET value = excluded.value, changed_at = clock_timestamp() WHERE o.value <> excluded.value
	)
	SELECT coalesce((SELECT tid::text FROM acquired), '')`

// claim is a request to replace a lease.
type claim struct {
	owner         owner
	node, process string
	former        lease
	preempts      bool // the former lease does not have to expire first
}

// acquire takes the lease and records the owner, and reports whether it has done so.
func (d *database) acquire(ctx context.Context, c claim) (held bool, err error) {
	d.token = rand.Text()
	err = d.transact(ctx, func(b *pgx.Batch) {
		b.Queue("SELECT date_part('epoch', max(expires_at)) FROM hawser.outbox_lease WHERE token <> ''").
			QueryRow(scanInto(&d.formerEnd))
		b.Queue(acquireSQL, c.owner.name, c.node, c.process, d.token, leaseTime.Seconds(), c.former.process,
			c.preempts, c.owner.String()).
			QueryRow(scanInto(&d.leaseTID))
	})
	return err == nil && d.leaseTID != "", err
}

// ownLeaseSQL selects the lease with the token $1. It tries the position $2 first, because the index
// leads through every version of the row that an open snapshot keeps.
const ownLeaseSQL = `token = $1 AND ctid = coalesce(
	(SELECT ctid FROM hawser.outbox_lease WHERE ctid = $2::text::tid AND token = $1),
	(SELECT ctid FROM hawser.outbox_lease WHERE single AND token = $1))`

// queueLeaseCheck makes the batch fail unless this node still holds the lease.
func (d *database) queueLeaseCheck(b *pgx.Batch) {
	b.Queue("SELECT 1 FROM hawser.outbox_lease WHERE "+ownLeaseSQL, d.token, d.leaseTID).
		Exec(func(tag pgconn.CommandTag) error {
			if tag.RowsAffected() == 0 {
				return errLeaseLost
			}
			return nil
		})
}

const renewSQL = `UPDATE hawser.outbox_lease SET token = $3, expires_at = clock_timestamp() + make_interval(secs => $4)
	WHERE ` + ownLeaseSQL + ` RETURNING ctid::text`

// queueRenewal makes the lease expire after the given time. An empty token tells the next term that
// no remaining row has run.
func (d *database) queueRenewal(b *pgx.Batch, duration time.Duration, token string) {
	b.Queue(renewSQL, d.token, d.leaseTID, token, duration.Seconds()).QueryRow(func(r pgx.Row) error {
		err := r.Scan(&d.leaseTID)
		if errors.Is(err, pgx.ErrNoRows) {
			return errLeaseLost
		}
		return err
	})
	d.token = token
}
