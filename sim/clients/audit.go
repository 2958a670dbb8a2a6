package clients

import (
	"context"
	"strings"
	"time"

	"hawser/cluster/admin/adminclient"
	"hawser/cluster/admin/api"
	"hawser/proto/support/ticks"
	"hawser/sim/event"
)

// Audit checks that the session journal recorded the opening and the closing of each
// connection exactly once. It returns the result as events. It queries the journal because
// live session events are delivered at most once and may be lost. Call Audit after all
// clients have disconnected. Audit retries until the journal is consistent and shows no
// open connections. It gives up after the given timeout.
func Audit(ctx context.Context, client *adminclient.Client, within time.Duration) []event.Event {
	var books *api.Audit
	var err error
	for deadline := time.Now().Add(within); ; {
		books, err = client.Audit(ctx)
		if err == nil && books.Exact && books.Open == 0 || time.Now().After(deadline) || !ticks.Sleep(ctx, 500*time.Millisecond) {
			break
		}
	}
	if err != nil {
		return []event.Event{{Kind: event.Note, Text: "the journal could not be audited: " + err.Error()}}
	}
	return []event.Event{
		{Kind: event.Accounts, Node: "journal", N: int64(books.Opened), Seq: books.Closed, Size: int64(books.Open)},
		{Kind: event.Left, N: int64(books.Open) + int64(len(books.Problems)),
			Text: strings.Join(append([]string{"open connection records in the journal"}, books.Problems...), "; ")},
	}
}
