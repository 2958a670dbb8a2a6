package pgoutbox

import (
	"context"
	"net/http"
	"slices"
	"time"

	"github.com/jackc/pgx/v5"

	clientv1 "hawser/proto/client/v1"
)

// sessionMethods change the sessions of a user. No channel records that they have run, so the row
// records its first attempt. If such a row misses a region, it is replaced by a row for that region.
var sessionMethods = []string{"subscribe", "unsubscribe", "disconnect", "refresh", "block", "unblock"}

const (
	// regionInfix joins the lane of a user or a session and the name of a region to the lane of the
	// rows that wait for that region.
	regionInfix = " in region "
	// cutoffEpoch is the start of 2020 in Unix seconds. A row stores its api.Attempt.Cutoff as the
	// negative number of seconds since then, in the column number, which such a row does not need
	// otherwise. That works with every version of the schema, and until 2088.
	cutoffEpoch = 1_577_836_800

	lockedText = "an open transaction has changed or locked the row"
)

func (r *row) changesSessions() bool { return slices.Contains(sessionMethods, r.method) }

func cutoffAfter(now time.Time) time.Time { return time.Unix(now.Unix()+1, 0) }

// decodeCutoff limits the result, because an application can insert any number.
func decodeCutoff(number int, now time.Time) time.Time {
	return time.Unix(min(cutoffEpoch-int64(number), now.Add(leaseTime).Unix()), 0)
}

const (
	beginSQL = `UPDATE hawser.outbox SET number = $6 WHERE ` + unlockedRowsSQL +
		` AND number >= 0 RETURNING tenant, lane`
	// postponedSQL finds the regions for which earlier rows of a lane wait. The byte after a space is "!".
	postponedSQL = `SELECT s.tenant, s.lane, r.region FROM ` + rowKeysSQL + `, LATERAL (
		SELECT DISTINCT params ->> 'region' AS region FROM hawser.outbox
		WHERE tenant = s.tenant AND lane >= s.lane || '` + regionInfix + `' AND lane < s.lane || rtrim('` +
		regionInfix + `') || '!') r
	WHERE r.region IS NOT NULL`
)

// beginAttempts completes the attempt of each batch that starts with one of the sessionMethods. It stores
// the cutoff before the row runs, so that every repeat on any node has the same one.
func (d *database) beginAttempts(ctx context.Context, batches []*batch) error {
	var untried, everywhere []row
	byLane, cutoff := map[laneID]*batch{}, cutoffAfter(time.Now())
	for _, b := range batches {
		if len(b.rows) == 0 || !b.rows[0].changesSessions() {
			continue
		}
		r := b.rows[0]
		byLane[r.lane] = b
		if !r.attempt.IsRepeat {
			untried = append(untried, r)
			b.failure = &clientv1.Error{Code: http.StatusServiceUnavailable, Message: lockedText} // until it is updated
		}
		if r.attempt.Region == "" {
			everywhere = append(everywhere, r)
		}
	}
	if len(untried)+len(everywhere) == 0 {
		return nil
	}
	return d.transact(ctx, func(q *pgx.Batch) {
		q.Queue(beginSQL, append(keysOf(untried), cutoffEpoch-cutoff.Unix())...).
			Query(forEach(func(rows pgx.Rows) error {
				var lane laneID
				if err := rows.Scan(&lane.tenant, &lane.name); err != nil {
					return err
				}
				byLane[lane].failure, byLane[lane].rows[0].attempt.Cutoff = nil, cutoff
				return nil
			}))
		q.Queue(postponedSQL, keysOf(everywhere)...).Query(forEach(func(rows pgx.Rows) error {
			var lane laneID
			var region string
			if err := rows.Scan(&lane.tenant, &lane.name, &region); err != nil {
				return err
			}
			attempt := &byLane[lane].rows[0].attempt
			attempt.Postponed = append(attempt.Postponed, region)
			return nil
		}))
		d.queueLeaseCheck(q)
	})
}
