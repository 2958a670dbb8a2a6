package pgoutbox

import (
	"context"
	"encoding/json"
	"strconv"
	"strings"
	"time"
	"unicode"

	"github.com/jackc/pgx/v5"

	"hawser/edge/backend/api"
	clientv1 "hawser/proto/client/v1"
)

const (
	surveyLanes = 1024 // for each tenant in one survey
	// suspectAge is the age at which every row is suspect, because it may come from a backup. NATS
	// recognizes the repeat of a younger row by its message ID.
	suspectAge = time.Minute
	// maxCounted limits the cost of counting the failed rows.
	maxCounted = 10_000
)

type laneID struct{ tenant, name string }

// head describes the first row of a lane.
type head struct {
	laneID
	bytes int
	age   time.Duration
}

type row struct {
	lane    laneID
	id      int64
	writer  string
	number  uint32
	method  string
	params  []byte // nil if the row is too large or has run
	suspect bool
	refusal *clientv1.Error // why the row is set aside

	isInherited bool      // a former term may have run the row without settling it
	isCopied    bool      // the row was copied back into the table
	createdAt   time.Time // by this node's clock
	createdUnix float64   // by the database's clock
}

// surveySQL jumps through the index from lane to lane, so the backlog of a stalled lane costs nothing.
const surveySQL = `WITH RECURSIVE tenants AS (
		(SELECT tenant FROM hawser.outbox ORDER BY tenant LIMIT 1)
		UNION ALL
		SELECT o.tenant FROM tenants t, LATERAL (SELECT tenant FROM hawser.outbox WHERE tenant > t.tenant ORDER BY tenant LIMIT 1) o
	), heads AS (
		SELECT tenant, coalesce(jsonb_object($1::text[], $2::text[]) ->> tenant, '') COLLATE "C" AS lane, 0 AS bytes, now() AS created_at, 0 AS n
		FROM tenants WHERE tenant <> ALL ($4::text[])
		UNION ALL
		SELECT h.tenant, o.lane, o.bytes, o.created_at, h.n + 1 FROM heads h, LATERAL (
			SELECT lane, bytes, created_at FROM hawser.outbox WHERE tenant = h.tenant AND lane > h.lane ORDER BY lane, id LIMIT 1) o
		WHERE h.n < $3
	)
	SELECT tenant, lane, bytes, least(greatest(date_part('epoch', now()) - date_part('epoch', created_at), 0), 1e9) FROM heads WHERE n > 0 ORDER BY n`

// survey returns the lanes after each tenant's cursor, by tenant. It leaves out the tenants that rest.
func (d *database) survey(ctx context.Context, cursors map[string]cursor) (map[string][]head, error) {
	var tenants, lanes []string
	found, resting := map[string][]head{}, []string{}
	for tenant, c := range cursors {
		if time.Now().Before(c.restUntil) {
			resting = append(resting, tenant)
			continue
		}
		tenants, lanes, found[tenant] = append(tenants, tenant), append(lanes, c.after), nil
	}
	return found, d.read(ctx, func(rows pgx.Rows) error {
		var h head
		var seconds float64
		err := rows.Scan(&h.tenant, &h.name, &h.bytes, &seconds)
		h.age = time.Duration(seconds * float64(time.Second))
		found[h.tenant] = append(found[h.tenant], h)
		return err
	}, surveySQL, tenants, lanes, surveyLanes, resting)
}

// hasRows costs the database less than a survey, which takes longer to plan.
func (d *database) hasRows(ctx context.Context) (found bool, err error) {
	err = d.transact(ctx, func(b *pgx.Batch) {
		b.Queue("SELECT EXISTS (SELECT FROM hawser.outbox)").QueryRow(func(r pgx.Row) error { return r.Scan(&found) })
	})
	return found, err
}

const fetchSQL = `SELECT b.i, o.id, o.writer::text, greatest(o.number, 0), left(o.method, 100), CASE WHEN o.bytes <= $5 THEN o.params::text END,
		o.copied OR age(o.xmin) >= age($6::xid) OR o.created_at < now() - make_interval(secs => $7),
		age(o.xmin) >= age($6::xid) AND coalesce(o.created_at < to_timestamp($8), false), o.copied, date_part('epoch', o.created_at),
		least(greatest(date_part('epoch', now()) - date_part('epoch', o.created_at), 0), 1e9)
	FROM unnest($1::text[], $2::text[], $3::int[]) WITH ORDINALITY AS b(tenant, lane, count, i), LATERAL (
		SELECT *, xmin, sum(bytes) OVER (ORDER BY id ROWS UNBOUNDED PRECEDING) AS total
		FROM hawser.outbox WHERE tenant = b.tenant AND lane = b.lane ORDER BY id LIMIT b.count) o
	WHERE o.total <= greatest($4, o.bytes) ORDER BY b.i, o.id`

// fetch reads the rows of the batches. Rows of transactions before the given one are suspect.
func (d *database) fetch(ctx context.Context, batches []*batch, firstTransaction string) error {
	var tenants, lanes []string
	var counts []int
	began := time.Now()
	for _, b := range batches {
		tenants, lanes, counts = append(tenants, b.tenant), append(lanes, b.name), append(counts, b.rowLimit())
	}
	return d.read(ctx, func(rows pgx.Rows) error {
		var i int
		var r row
		var age float64
		if err := rows.Scan(&i, &r.id, &r.writer, &r.number, &r.method, &r.params, &r.suspect, &r.isInherited, &r.isCopied, &r.createdUnix, &age); err != nil {
			return err
		}
		b := batches[i-1]
		r.lane, r.createdAt = b.laneID, began.Add(-time.Duration(age*float64(time.Second)))
		b.rows = append(b.rows, r)
		return nil
	}, fetchSQL, tenants, lanes, counts, batchBytes, api.MaxRequestBytes, firstTransaction, suspectAge.Seconds(), d.formerEnd)
}

// settleSQL compares the stamp too, because another row may have the ID after a failover. The
// subquery makes the planner look up each row, however small it believes the table to be.
const settleSQL = `WITH deleted AS (
		DELETE FROM hawser.outbox WHERE ctid = ANY (ARRAY(
			SELECT (SELECT ctid FROM hawser.outbox o WHERE (o.tenant, o.lane, o.id, o.writer) = (s.tenant, s.lane, s.id, s.writer) AND greatest(o.number, 0) = s.number)
			FROM unnest($1::text[], $2::text[], $3::bigint[], $4::uuid[], $5::int[]) AS s(tenant, lane, id, writer, number)))
		RETURNING id, method, params, created_at, $6::jsonb -> (writer::text || id::text) AS refusal
	)
	INSERT INTO hawser.outbox_failed (id, method, params, created_at, code, reason)
	SELECT id, method, params, created_at, (refusal ->> 0)::int, refusal ->> 1 FROM deleted WHERE refusal IS NOT NULL`

// settle removes the rows that have run, and makes the lease expire after the given time. An
// empty token tells the next term that no remaining row has run.
func (d *database) settle(ctx context.Context, finished []row, lease time.Duration, token string) error {
	var tenants, lanes, writers []string
	var ids, numbers []int64
	refusals := map[string][2]any{}
	for _, r := range finished {
		tenants, lanes, writers = append(tenants, r.lane.tenant), append(lanes, r.lane.name), append(writers, r.writer)
		ids, numbers = append(ids, r.id), append(numbers, int64(r.number))
		if r.refusal != nil {
			refusals[r.writer+strconv.FormatInt(r.id, 10)] = [2]any{r.refusal.Code, d.storableText(r.refusal.Message)}
		}
	}
	reasons, _ := json.Marshal(refusals) // numbers and strings can always be encoded
	last := d.token
	d.token = token
	return d.transact(ctx, func(b *pgx.Batch) {
		b.Queue(settleSQL, tenants, lanes, ids, writers, numbers, string(reasons))
		b.Queue("UPDATE hawser.outbox_lease SET token = $2, expires_at = clock_timestamp() + make_interval(secs => $3) WHERE single AND token = $1",
			last, d.token, lease.Seconds()).Exec(requireLease)
	})
}

// storableText replaces the characters that the database might reject, because that would block all rows.
func (d *database) storableText(text string) string {
	isUnicode := d.conn.PgConn().ParameterStatus("server_encoding") == "UTF8"
	return strings.Map(func(r rune) rune {
		if r == 0 || r > unicode.MaxASCII && !isUnicode {
			return '?'
		}
		return r
	}, text)
}

// countFailed returns the number of rows that have been set aside, and the reason for the newest.
func (d *database) countFailed(ctx context.Context) (count int, reason string, err error) {
	err = d.read(ctx, func(r pgx.Rows) error { return r.Scan(&count, &reason) },
		`SELECT count(*), coalesce((SELECT reason FROM hawser.outbox_failed ORDER BY id DESC LIMIT 1), '') FROM (SELECT FROM hawser.outbox_failed LIMIT $1) f`, maxCounted)
	return count, reason, err
}
