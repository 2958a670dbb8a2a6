package pgoutbox

import (
	"context"
	"encoding/json"
	"fmt"
	"strconv"
	"strings"
	"time"
	"unicode"

	"github.com/jackc/pgx/v5"

	"hawser/edge/backend/api"
	clientv1 "hawser/proto/client/v1"
)

const (
	// suspectAge is the age at which every row is suspect, because it may come from a backup. NATS
	// recognizes the repeat of a younger row by its message ID.
	suspectAge = time.Minute
	// maxCounted limits the cost of counting the failed rows.
	maxCounted = 10_000
)

type row struct {
	lane    laneID
	id      int64
	writer  string
	number  uint32
	method  string
	params  []byte // nil if the row is too large or has run
	suspect bool
	refusal *clientv1.Error // why the row is set aside

	stampWriter string      // equals writer, unless an ORM has filled the stamp with zero values
	attempt     api.Attempt // only for a command that changes sessions, and for a purge
	unreached   []string    // the regions that get a row of their own when this one is settled

	isInherited bool      // a former term may have run the row without settling it
	isForgotten bool      // this term may have tried the row in a lane that it has forgotten
	isCopied    bool      // the row was copied back into the table
	createdAt   time.Time // by this node's clock
	createdUnix float64   // by the database's clock
}

// fetchSQL lacks a condition, which is inSnapshotSQL or nothing.
const fetchSQL = `SELECT b.i, o.id, o.writer::text, o.number, o.xmin::text, left(o.method, 100), coalesce(region, ''),
		CASE WHEN region IS NOT NULL THEN (o.params - 'channel' - 'region')::text WHEN o.bytes <= $6 THEN o.params::text END,
		o.copied OR age(o.xmin) >= age($7::xid) OR o.created_at < now() - make_interval(secs => $8),
		age(o.xmin) >= age($7::xid) AND coalesce(o.created_at < to_timestamp($9), false) OR o.method = 'purge' AND ` +
	isFromDumpSQL + `,
		o.copied, date_part('epoch', o.created_at),
		` + ageSQL + `
	FROM unnest($1::text[], $2::text[], $3::bigint[], $4::int[]) WITH ORDINALITY AS b(tenant, lane, floor, count, i), LATERAL (
		SELECT *, xmin, sum(bytes) OVER (ORDER BY id ROWS UNBOUNDED PRECEDING) AS total,
			CASE WHEN method = ANY ($10::text[]) AND bytes <= $6 AND strpos(lane, '` + regionInfix + `') > 0
				THEN nullif(params ->> 'region', '') END AS region
		FROM hawser.outbox WHERE tenant = b.tenant AND lane = b.lane AND id >= b.floor %s ORDER BY id LIMIT b.count) o
	WHERE o.total <= greatest($5, o.bytes) ORDER BY b.i, o.id`

// isFromDumpSQL recognizes a restored row even if the dump's lease shows an orderly stop. A restore
// loads the rows before it creates or enables the trigger.
const isFromDumpSQL = `coalesce(age(o.xmin) >= (SELECT age(t.xmin) FROM pg_trigger t
	WHERE t.tgrelid = 'hawser.outbox'::regclass AND t.tgname = 'complete_row' AND age(t.xmin) >= 0), false)`

// inSnapshotSQL leaves out the rows that have committed after the floors were found, because such a
// row may follow one that is below its lane's floor. A row from a dump can have any value of xact.
const inSnapshotSQL = `AND (xact IS NULL OR xact >= pg_snapshot_xmax(pg_current_snapshot())::text::bigint
	OR pg_visible_in_snapshot(greatest(xact, 0)::text::xid8, $11::text::pg_snapshot))`

const zeroWriter = "00000000-0000-0000-0000-000000000000"

// fetch reads the rows of the batches. Rows of transactions before the given one are suspect. The
// arrivals are those from which the batches were made, or nil.
func (d *database) fetch(ctx context.Context, batches []*batch, firstTransaction string, a *arrivals) error {
	var tenants, lanes []string
	var floors []int64
	var counts []int
	began := time.Now()
	for _, b := range batches {
		tenants, lanes = append(tenants, b.tenant), append(lanes, b.name)
		floors, counts = append(floors, b.floor), append(counts, b.rowLimit())
	}
	condition := ""
	args := []any{
		tenants, lanes, floors, counts, batchBytes, api.MaxRequestBytes, firstTransaction, suspectAge.Seconds(),
		d.formerEnd, sessionMethods,
	}
	if a != nil {
		condition, args = inSnapshotSQL, append(args, a.snapshot)
	}
	return d.read(ctx, func(rows pgx.Rows) error {
		var i, number int
		var r row
		var transaction string
		var age float64
		if err := rows.Scan(&i, &r.id, &r.writer, &number, &transaction, &r.method, &r.attempt.Region, &r.params,
			&r.suspect, &r.isInherited, &r.isCopied, &r.createdUnix, &age); err != nil {
			return err
		}
		b := batches[i-1]
		r.lane, r.createdAt = b.laneID, began.Add(-fromSeconds(age))
		r.number, r.stampWriter = uint32(max(number, 1)), r.writer
		if r.writer == zeroWriter || number <= 0 { // the first schema's trigger takes zero values for a stamp
			r.stampWriter, r.isCopied = fmt.Sprint(transaction, " ", r.id, " ", r.createdUnix), false
		}
		if number < 0 {
			r.attempt.Cutoff, r.attempt.IsRepeat = decodeCutoff(number, began), true
		}
		b.rows = append(b.rows, r)
		return nil
	}, fmt.Sprintf(fetchSQL, condition), args...)
}

// rowKeysSQL and sameRowSQL find rows by their keys. They compare the stamp too, because another row may
// have the ID after a failover. As a subquery, sameRowSQL makes the planner look up each row, however
// small it believes the table to be.
const (
	rowKeysSQL = `unnest($1::text[], $2::text[], $3::bigint[], $4::uuid[], $5::int[]) WITH ORDINALITY AS s(tenant, lane, id, writer, number, i)`
	sameRowSQL = `SELECT ctid FROM hawser.outbox o
		WHERE (o.tenant, o.lane, o.id, o.writer) = (s.tenant, s.lane, s.id, s.writer) AND (o.number <= 0 OR o.number = s.number)`
	// unlockedRowsSQL selects the rows that no open transaction has changed or locked.
	unlockedRowsSQL = `ctid = ANY (ARRAY(SELECT (` + sameRowSQL + ` FOR UPDATE SKIP LOCKED) FROM ` + rowKeysSQL + `))`
)

// keysOf returns the arguments for rowKeysSQL.
func keysOf(rows []row) []any {
	var tenants, lanes, writers []string
	var ids, numbers []int64
	for _, r := range rows {
		tenants, lanes, writers = append(tenants, r.lane.tenant), append(lanes, r.lane.name), append(writers, r.writer)
		ids, numbers = append(ids, r.id), append(numbers, int64(r.number))
	}
	return []any{tenants, lanes, ids, writers, numbers}
}

// settleSQL returns the positions of the rows that it could not remove. The trigger takes the lane of a
// region's row from the field "channel".
const settleSQL = `WITH deleted AS (
		DELETE FROM hawser.outbox WHERE ` + unlockedRowsSQL + `
		RETURNING ctid AS tid, id, method, params, created_at, lane, number, $6::jsonb -> (writer::text || id::text) AS outcome
	), failed AS (
		INSERT INTO hawser.outbox_failed (id, method, params, created_at, code, reason)
		SELECT id, method, params, created_at, (outcome ->> 'code')::int, outcome ->> 'reason' FROM deleted WHERE outcome -> 'code' IS NOT NULL
	), remaining AS (
		INSERT INTO hawser.outbox (method, params, created_at, writer, number)
		SELECT method, params || jsonb_build_object('region', region, 'channel', lane || '` +
	regionInfix + `' || region),
			created_at, gen_random_uuid(), number
		FROM deleted, jsonb_array_elements_text(outcome -> 'regions') AS region
	)
	SELECT i FROM ` + rowKeysSQL + `, LATERAL (` + sameRowSQL + ` OFFSET 0) o
	WHERE o.ctid NOT IN (SELECT tid FROM deleted)`

// outcome is the part of a row's result that settleSQL stores.
type outcome struct {
	Code    *uint32  `json:"code,omitempty"`
	Reason  string   `json:"reason"`
	Regions []string `json:"regions,omitempty"`
}

// settle removes the rows that have run, and renews the lease as queueRenewal does. It returns the rows
// that stay because they are locked.
func (d *database) settle(
	ctx context.Context,
	finished []row,
	lease time.Duration,
	token string,
) (locked []row, err error) {
	outcomes := map[string]outcome{}
	for _, r := range finished {
		o := outcome{Regions: r.unreached}
		if r.refusal != nil {
			o.Code, o.Reason = &r.refusal.Code, d.storableText(r.refusal.Message)
		}
		if o.Code != nil || len(o.Regions) > 0 {
			outcomes[r.writer+strconv.FormatInt(r.id, 10)] = o
		}
	}
	text, _ := json.Marshal(outcomes) // numbers and strings can always be encoded
	err = d.transact(ctx, func(b *pgx.Batch) {
		b.Queue(settleSQL, append(keysOf(finished), string(text))...).Query(forEach(func(rows pgx.Rows) error {
			var i int
			if err := rows.Scan(&i); err != nil {
				return err
			}
			locked = append(locked, finished[i-1])
			return nil
		}))
		d.queueRenewal(b, lease, token)
	})
	return locked, err
}

// storableText replaces the characters that the database might reject, because that would block all rows.
func (d *database) storableText(text string) string {
	return strings.Map(func(r rune) rune {
		isEncodable := r <= unicode.MaxASCII || d.encoding == "UTF8"
		if r == 0 || !isEncodable {
			return '?'
		}
		return r
	}, text)
}

// health is the result of the periodic inspection of the tables.
type health struct {
	failed          int    // the number of rows that have been set aside
	failedReason    string // for the newest of them
	hasTransactions bool   // new rows get the column xact, which the first schema lacks
}

const inspectSQL = `SELECT count(*), coalesce((SELECT reason FROM hawser.outbox_failed ORDER BY id DESC LIMIT 1), ''),
		EXISTS (SELECT FROM pg_trigger WHERE tgrelid = 'hawser.outbox'::regclass AND tgname = 'record_transaction' AND tgenabled IN ('O', 'A')),
		row_security_active('hawser.outbox')
	FROM (SELECT FROM hawser.outbox_failed LIMIT $1) f`

func (d *database) inspect(ctx context.Context) (h health, err error) {
	var hidesRows bool
	err = d.sendAlone(ctx, func(b *pgx.Batch) {
		b.Queue(inspectSQL, maxCounted).QueryRow(scanInto(&h.failed, &h.failedReason, &h.hasTransactions, &hidesRows))
	})
	if hidesRows {
		return h, errRowSecurity
	}
	return h, err
}
