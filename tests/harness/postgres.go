package harness

import (
	"context"
	"os"
	"testing"

	"github.com/jackc/pgx/v5"

	"hawser/sim/testbed/postgres"
	"hawser/tests/testkit"
)

// Postgres is a database server or a pooler that runs until the end of a test.
type Postgres struct{ *postgres.Server }

// RequirePostgres skips the test if a program of PostgreSQL or PgBouncer is missing. In CI, the test fails instead.
func RequirePostgres(t testing.TB, program string) {
	t.Helper()
	if _, err := postgres.Find(program); err != nil && os.Getenv("CI") == "true" {
		t.Fatal(err)
	} else if err != nil {
		t.Skip(err)
	}
}

// StartPostgres starts a database with the outbox schema. Each setting has the form NAME=VALUE.
func StartPostgres(t testing.TB, settings ...string) Postgres {
	t.Helper()
	RequirePostgres(t, "initdb")
	s, err := postgres.New(t.Context(), settings...)
	return adoptPostgres(t, s, err)
}

// StartStandby starts a replica of p.
func (p Postgres) StartStandby(t testing.TB) Postgres {
	t.Helper()
	s, err := p.NewStandby(t.Context())
	return adoptPostgres(t, s, err)
}

// StartPooler starts PgBouncer in front of p.
func (p Postgres) StartPooler(t testing.TB, mode string) Postgres {
	t.Helper()
	RequirePostgres(t, "pgbouncer")
	s, err := p.NewPooler(t.Context(), mode)
	return adoptPostgres(t, s, err)
}

func adoptPostgres(t testing.TB, s *postgres.Server, err error) Postgres {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(s.Close)
	return Postgres{s}
}

// Connect opens a connection that lasts until the end of the test.
func (p Postgres) Connect(t testing.TB) *pgx.Conn {
	t.Helper()
	return ConnectPostgres(t, p.URL())
}

// ConnectPostgres is like Postgres.Connect for another role or database.
func ConnectPostgres(t testing.TB, url string) *pgx.Conn {
	t.Helper()
	conn, err := pgx.Connect(t.Context(), url)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { conn.Close(context.Background()) })
	return conn
}

// Run runs SQL in a new session.
func (p Postgres) Run(t testing.TB, sql string, args ...any) {
	t.Helper()
	if err := p.Exec(t.Context(), sql, args...); err != nil {
		t.Fatalf("%s: %v", sql, err)
	}
}

// Text returns the one value of a query as text, or "" if there is none.
func (p Postgres) Text(t testing.TB, query string, args ...any) (text string) {
	t.Helper()
	conn := p.Connect(t)
	defer conn.Close(t.Context())
	if err := conn.QueryRow(t.Context(), "SELECT coalesce(("+query+")::text, '')", args...).Scan(&text); err != nil {
		t.Fatalf("%s: %v", query, err)
	}
	return text
}

// AwaitEmpty waits until the outbox has no rows.
func (p Postgres) AwaitEmpty(t testing.TB) {
	t.Helper()
	testkit.Within(t, 3*testkit.Patience, "the outbox is empty", func() bool {
		return p.Text(t, "SELECT 1 FROM hawser.outbox LIMIT 1") == ""
	})
}
