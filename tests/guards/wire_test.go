//go:build slow

package guards

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"net/http"
	"regexp"
	"strings"
	"sync"

	"hawser/sim/testbed/wsclient"
	"hawser/tests/testkit"
)

// ended starts the last line of a wire.
const ended = "ended: "

// wire records the lines that a WebSocket or an event stream receives.
type wire struct {
	wsclient.Transcript
	cell  *cell
	write func(text string) // nil if the client cannot send
	close func()            // waits for the reader
}

func (w *wire) text() string { return strings.Join(w.Since(0), "\n") }

// recordEnd records why the connection has ended.
func (w *wire) recordEnd(err error) { w.Record(fmt.Sprint(ended, err)) }

// refusedWire returns a wire that has ended with an HTTP response.
func refusedWire(c *cell, status int, body string) *wire {
	w := &wire{cell: c, write: func(string) {}, close: func() {}}
	w.Record(fmt.Sprintf("%sstatus %d %s", ended, status, strings.ReplaceAll(body, "\n", " ")))
	return w
}

func openSocket(c *cell, l login, path string, protocols ...string) *wire {
	c.t.Helper()
	cfg := wsclient.Config{Subprotocols: protocols, Header: headerOf(l.headers()), Timeout: testkit.Patience}
	conn, err := wsclient.Dial("ws://"+l.region.Edge+path, cfg)
	if refused, ok := errors.AsType[*wsclient.RefusedError](err); ok {
		return refusedWire(c, refused.Status, refused.Body)
	}
	must(c.t, err)
	w := &wire{cell: c}
	w.write = func(text string) { _ = conn.Send("%s", text) } // the last line reports a failure
	w.close = conn.Listen(w.Record, w.recordEnd)
	c.closers = append(c.closers, w.close)
	return w
}

func openStream(c *cell, method, url string, headers ...string) *wire {
	c.t.Helper()
	response := send(c.t, method, url, nil, headers...)
	if response.StatusCode != http.StatusOK {
		defer response.Body.Close()
		body, _ := io.ReadAll(response.Body) // the status is enough
		return refusedWire(c, response.StatusCode, string(body))
	}
	w := &wire{cell: c}
	var reader sync.WaitGroup
	reader.Go(func() {
		lines := bufio.NewScanner(response.Body)
		for lines.Scan() {
			w.Record(lines.Text())
		}
		w.recordEnd(lines.Err())
	})
	w.close = func() {
		response.Body.Close()
		reader.Wait()
	}
	c.closers = append(c.closers, w.close)
	return w
}

// await waits for the first line from the given index that matches one of the patterns, or for the
// end of the connection. It returns that line, and the outcome that it stands for.
func (w *wire) await(start int, success, failure string) (line string, result outcome) {
	w.cell.t.Helper()
	succeeded, failed := regexp.MustCompile(success), regexp.MustCompile(failure)
	found := testkit.Poll(func() bool {
		for _, line = range w.Since(start) {
			if failure != "" && failed.MatchString(line) {
				result = outcome(line)
				return true
			}
			if succeeded.MatchString(line) {
				return true
			}
		}
		if all := w.text(); strings.Contains(all, ended) {
			result = outcome(all)
		}
		return result != ""
	})
	if !found {
		w.cell.t.Fatalf("no line matches %q or %q:\n%s", success, failure, w.text())
	}
	return line, result
}

// ask sends a message and waits for its outcome.
func (w *wire) ask(success, failure, format string, args ...any) outcome {
	w.cell.t.Helper()
	start := len(w.Since(0))
	w.write(fmt.Sprintf(format, args...))
	_, result := w.await(start, success, failure)
	return result
}

// awaitEnd waits until the connection has ended, and returns everything that it has received.
func (w *wire) awaitEnd() outcome {
	w.cell.t.Helper()
	w.await(0, "^"+ended, "")
	return outcome(w.text())
}
