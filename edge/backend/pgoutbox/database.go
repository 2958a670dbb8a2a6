package pgoutbox

import (
	"context"
	"crypto/rand"
	_ "embed" // for Schema
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
)

// Schema is the SQL script that creates the tables and functions.
//
//go:embed schema.sql
var Schema string

const (
	leaseTime      = 5 * time.Second
	connectTimeout = 3 * time.Second // for each host
	queryTimeout   = 10 * time.Second
)

var errLeaseLost = errors.New("another node has taken over the outbox, or the database has lost recent transactions")

// database is one connection. It keeps no state in the session, so a pooler may be in between.
type database struct {
	conn  *pgx.Conn
	token string // the lease's token, which changes with every write of this node
	// formerEnd is the Unix time at which the lease that acquire has replaced would expire, or nil if it left no row in doubt.
	formerEnd *float64
}

func parseURL(url string) (*pgx.ConnConfig, error) {
	c, err := pgx.ParseConfig(url)
	if err != nil { // the error quotes the URL, and cannot find the password in a malformed one
		_, cause, _ := strings.Cut(err.Error(), "`: ")
		if cause == "" || strings.Contains(cause, "URL") || strings.Contains(cause, "`") {
			cause = "check its host and port, and percent-encode special characters in the password"
		}
		return nil, fmt.Errorf("outbox.url is invalid: %s", cause)
	}
	c.DefaultQueryExecMode = pgx.QueryExecModeExec // named statements would be session state
	if c.ConnectTimeout == 0 {
		c.ConnectTimeout = connectTimeout
	}
	if c.ValidateConnect == nil {
		c.ValidateConnect = pgconn.ValidateConnectTargetSessionAttrsReadWrite
	}
	if c.RuntimeParams["application_name"] == "" {
		c.RuntimeParams["application_name"] = "hawser"
	}
	c.RuntimeParams["client_encoding"] = "UTF8"
	return c, nil
}

// CheckURL returns an error if a URL is malformed or names a certificate that cannot be read.
func CheckURL(url string) error {
	_, err := parseURL(url)
	return err
}

func connect(ctx context.Context, url string) (*database, error) {
	c, err := parseURL(url)
	if err != nil {
		return nil, err
	}
	conn, err := pgx.ConnectConfig(ctx, c)
	if err != nil {
		return nil, fmt.Errorf("check outbox.url and the database server: %w", err)
	}
	return &database{conn: conn}, nil
}

func (d *database) close() {
	ctx, cancel := context.WithTimeout(context.Background(), stopTime)
	defer cancel()
	_ = d.conn.Close(ctx) // the socket is closed in any case
}

// The table is usually empty when it is analyzed, so the planner must not rely on its statistics.
// Row security would hide rows silently, and causes an error with this setting.
const settingsSQL = `SELECT set_config('enable_seqscan', 'off', true), set_config('enable_bitmapscan', 'off', true),
	set_config('enable_hashjoin', 'off', true), set_config('enable_mergejoin', 'off', true), set_config('jit', 'off', true),
	set_config('row_security', 'off', true), set_config('statement_timeout', '8s', true)`

// transact sends a whole transaction at once, so that a node that freezes holds no lock. After an
// error, the connection must be closed.
func (d *database) transact(ctx context.Context, queue func(*pgx.Batch)) error {
	ctx, cancel := context.WithTimeout(ctx, queryTimeout)
	defer cancel()
	var b pgx.Batch
	b.Queue("BEGIN ISOLATION LEVEL READ COMMITTED")
	b.Queue(settingsSQL)
	queue(&b)
	b.Queue("COMMIT")
	return d.explain(d.conn.SendBatch(ctx, &b).Close())
}

// explain adds the remedy to an error. The codes are from appendix A of PostgreSQL's manual.
func (d *database) explain(err error) error {
	e, ok := errors.AsType[*pgconn.PgError](err)
	if !ok {
		return err
	}
	switch c := d.conn.Config(); e.Code {
	case "42P01", "3F000", "42703":
		return fmt.Errorf(`%s in database %q; create the tables with "hawser outbox schema | psql"`, e.Message, c.Database)
	case "42501":
		return fmt.Errorf("%s; role %q needs USAGE on the schema hawser, and SELECT, INSERT, UPDATE and DELETE on its tables", e.Message, c.User)
	}
	return e
}

// read runs a query, and then verifies that this node still holds the lease.
func (d *database) read(ctx context.Context, scan func(pgx.Rows) error, sql string, args ...any) error {
	return d.transact(ctx, func(b *pgx.Batch) {
		b.Queue(sql, args...).Query(func(rows pgx.Rows) (err error) {
			for err == nil && rows.Next() {
				err = scan(rows)
			}
			return err
		})
		b.Queue("SELECT 1 FROM hawser.outbox_lease WHERE single AND token = $1", d.token).Exec(requireLease)
	})
}

func requireLease(tag pgconn.CommandTag) error {
	if tag.RowsAffected() == 0 {
		return errLeaseLost
	}
	return nil
}

const acquireSQL = `INSERT INTO hawser.outbox_lease AS l (cluster, node, process, token, expires_at)
	SELECT $1, $2, $3, $4, clock_timestamp() + make_interval(secs => $5)
	WHERE $6 AND NOT EXISTS (SELECT FROM hawser.outbox_lease WHERE process <> $3 AND expires_at > clock_timestamp())
	ON CONFLICT (single) DO UPDATE SET node = $2, process = $3, token = $4, expires_at = excluded.expires_at
	WHERE l.cluster = $1 AND (l.process = $3 OR l.expires_at <= clock_timestamp())`

// acquire takes the lease if it is wanted and free, and reports whether it has done so.
func (d *database) acquire(ctx context.Context, cluster, node, process string, wanted bool) (held bool, err error) {
	d.token = rand.Text()
	var owner string
	err = d.transact(ctx, func(b *pgx.Batch) {
		b.Queue("SELECT date_part('epoch', max(expires_at)) FROM hawser.outbox_lease WHERE token <> ''").QueryRow(func(r pgx.Row) error { return r.Scan(&d.formerEnd) })
		b.Queue(acquireSQL, cluster, node, process, d.token, leaseTime.Seconds(), wanted)
		b.Queue("SELECT coalesce(min(cluster), $1), count(*) FILTER (WHERE token = $2) > 0 FROM hawser.outbox_lease", cluster, d.token).
			QueryRow(func(r pgx.Row) error { return r.Scan(&owner, &held) })
	})
	if err == nil && owner != cluster {
		err = fmt.Errorf("the table belongs to cluster %q, not to %q; to move it, remove outbox.url from that cluster and run DELETE FROM hawser.outbox_lease", owner, cluster)
	}
	return held, err
}

// nextTransaction returns an ID above that of every transaction that has committed.
func (d *database) nextTransaction(ctx context.Context) (id string, err error) {
	err = d.read(ctx, func(r pgx.Rows) error { return r.Scan(&id) }, "SELECT pg_current_xact_id()::xid::text")
	return id, err
}
