//go:build slow

package guards

import (
	"bufio"
	"fmt"
	"io"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"sync"

	"github.com/gorilla/websocket"

	"hawser/tests/testkit"
)

// ended starts the last line of a wire.
const ended = "ended: "

// wire records the lines that a WebSocket or an event stream receives.
type wire struct {
	cell  *cell
	write func(text string) // nil if the client cannot send
	close func()            // waits for the reader

	mu    sync.Mutex
	lines []string
}

func (w *wire) record(text string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.lines = append(w.lines, strings.Split(strings.TrimSpace(text), "\n")...)
}

func (w *wire) since(start int) []string {
	w.mu.Lock()
	defer w.mu.Unlock()
	return slices.Clone(w.lines[start:])
}

func (w *wire) text() string { return strings.Join(w.since(0), "\n") }

// start runs read until it returns the reason why the connection has ended.
func (w *wire) start(conn io.Closer, read func() error) {
	var reader sync.WaitGroup
	reader.Go(func() { w.record(fmt.Sprint(ended, read())) })
	w.close = func() {
		conn.Close()
		reader.Wait()
	}
	w.cell.closers = append(w.cell.closers, w.close)
}

// refusedWire returns a wire that has ended with an HTTP response.
func refusedWire(c *cell, response *http.Response) *wire {
	defer response.Body.Close()
	body, _ := io.ReadAll(response.Body) // the status is enough
	return &wire{cell: c, write: func(string) {}, close: func() {}, lines: []string{fmt.Sprintf("%sstatus %d %s", ended, response.StatusCode, body)}}
}

func openSocket(c *cell, l login, path string, protocols ...string) *wire {
	c.t.Helper()
	dialer := websocket.Dialer{Subprotocols: protocols, HandshakeTimeout: testkit.Patience}
	conn, response, err := dialer.Dial("ws://"+l.region.Edge+path, headerOf(l.headers()))
	if response != nil && err != nil {
		return refusedWire(c, response)
	}
	must(c.t, err)
	w := &wire{cell: c}
	w.write = func(text string) { _ = conn.WriteMessage(websocket.TextMessage, []byte(text)) } // the last line reports a failure
	w.start(conn, func() error {
		for {
			_, data, err := conn.ReadMessage()
			if err != nil {
				return err
			}
			w.record(string(data))
		}
	})
	return w
}

func openStream(c *cell, method, url string, headers ...string) *wire {
	c.t.Helper()
	response := send(c.t, method, url, nil, headers...)
	if response.StatusCode != http.StatusOK {
		return refusedWire(c, response)
	}
	w := &wire{cell: c}
	w.start(response.Body, func() error {
		lines := bufio.NewScanner(response.Body)
		for lines.Scan() {
			w.record(lines.Text())
		}
		return lines.Err()
	})
	return w
}

// await waits for the first line from the given index that matches one of the patterns, or for the
// end of the connection. It returns that line, and the outcome that it stands for.
func (w *wire) await(start int, success, failure string) (line string, result outcome) {
	w.cell.t.Helper()
	succeeded, failed := regexp.MustCompile(success), regexp.MustCompile(failure)
	found := testkit.Poll(func() bool {
		for _, line = range w.since(start) {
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
	start := len(w.since(0))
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
