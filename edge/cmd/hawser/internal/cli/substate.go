package cli

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"slices"
	"strconv"
	"strings"

	"hawser/edge/client"
	"hawser/edge/cmd/hawser/internal/command"
)

// statePrinter prints the changes to a state channel, one operation per line.
type statePrinter struct {
	out     io.Writer
	details bool                    // start each line with the sequence number
	printed map[string]client.Entry // the state that has been printed so far
}

// follow prints the state and then its changes until ctx or the subscription ends. If count is
// positive, it stops after that many changes, the first of which is the whole state.
func (p *statePrinter) follow(ctx context.Context, state *client.SharedState, count int) error {
	p.printed = make(map[string]client.Entry)
	for change, err := range state.Changes(ctx) {
		if err != nil {
			return err
		}
		for _, key := range change.Deleted {
			p.printLine(change, "delete", key)
			delete(p.printed, key)
		}
		for _, key := range slices.Sorted(maps.Keys(change.Entries)) {
			p.printEntry(change, key)
		}
		if count--; count == 0 {
			break
		}
	}
	return nil
}

// printEntry prints a key that was written. For a stream, it prints only the new text.
func (p *statePrinter) printEntry(change client.Change, key string) {
	old, e := p.printed[key], change.Entries[key]
	p.printed[key] = e
	if old.Status == client.StatusStreaming && e.Status != "" {
		if added, ok := strings.CutPrefix(e.Text(), old.Text()); ok {
			if added != "" {
				p.printLine(change, "append", key, quoteJSON(added))
			}
			if e.Status != old.Status {
				p.printLine(change, "end", key, string(e.Status))
			}
			return
		}
	}
	columns := []string{"set", key, formatPublication(e.Data())}
	if e.Status != "" {
		columns = append(columns, string(e.Status))
	}
	if e.Session != "" {
		columns = append(columns, "session="+e.Session, "user="+e.User)
	}
	p.printLine(change, columns...)
}

func quoteJSON(text string) string {
	var quoted strings.Builder
	encoder := json.NewEncoder(&quoted)
	encoder.SetEscapeHTML(false)
	_ = encoder.Encode(text) // encoding a string into memory cannot fail
	return strings.TrimSuffix(quoted.String(), "\n")
}

func (p *statePrinter) printLine(change client.Change, columns ...string) {
	if p.details {
		columns = slices.Insert(columns, 0, strconv.FormatUint(change.Position.Seq, 10))
	}
	for i, column := range columns {
		columns[i] = command.Printable(column)
	}
	fmt.Fprintln(p.out, strings.Join(columns, "\t"))
}
