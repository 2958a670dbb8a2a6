//go:build slow

package browser

import (
	"encoding/json"
	"errors"
	"io"
	"os"
	"os/exec"
	"sync"
	"testing"
)

// shared is the driver that all browsers use, because starting Chromium takes more CPU time
// than most tests do. It runs as long as any test has a browser open.
var shared struct {
	sync.Mutex
	*driver
	users, last int // last is the number of the newest profile
}

// driver is a js/driver.mjs process. One goroutine reads its responses, and the close
// method waits for that goroutine.
type driver struct {
	process *exec.Cmd
	in      io.WriteCloser
	read    chan struct{} // closed after the last response

	mu      sync.Mutex
	last    int                 // ID of the latest command
	waiting map[int]chan answer // by command ID; nil after the last response
}

// answer is one line of the driver's output.
type answer struct {
	ID    int
	Value json.RawMessage
	Error string
}

// enter returns the shared driver and a new profile for the test.
func enter(t *testing.T) (d *driver, profile int) {
	t.Helper()
	shared.Lock()
	defer shared.Unlock()
	if shared.driver == nil {
		shared.driver = startDriver(t)
	}
	shared.users++
	shared.last++
	return shared.driver, shared.last
}

// leave releases the shared driver and stops it if no other test is using it.
func leave() (err error) {
	shared.Lock()
	defer shared.Unlock()
	shared.users--
	if shared.users == 0 {
		err = shared.close()
		shared.driver = nil
	}
	return err
}

func startDriver(t *testing.T) *driver {
	t.Helper()
	node := find(t, "node")
	chromium := find(t, chromiums...)
	if _, err := os.Stat("js/node_modules/playwright-core"); err != nil {
		missing(t, "playwright-core: run npm ci in tests/browser/js")
	}
	d := &driver{
		process: exec.Command(node, "js/driver.mjs", chromium),
		read:    make(chan struct{}),
		waiting: make(map[int]chan answer),
	}
	d.process.Stderr = os.Stderr
	in, err := d.process.StdinPipe()
	if err != nil {
		t.Fatal(err)
	}
	out, err := d.process.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := d.process.Start(); err != nil {
		t.Fatal(err)
	}
	d.in = in
	go d.readAnswers(json.NewDecoder(out))
	return d
}

func (d *driver) readAnswers(out *json.Decoder) {
	defer close(d.read)
	for {
		var a answer
		err := out.Decode(&a)
		d.mu.Lock()
		if err != nil { // the driver has exited
			for _, done := range d.waiting {
				close(done)
			}
			d.waiting = nil
			d.mu.Unlock()
			return
		}
		if done := d.waiting[a.ID]; done != nil {
			done <- a
			delete(d.waiting, a.ID)
		}
		d.mu.Unlock()
	}
}

// do sends one command and waits for the response.
func (d *driver) do(c command) (json.RawMessage, error) {
	done := make(chan answer, 1)
	d.mu.Lock()
	d.last++
	c.ID = d.last
	line, err := json.Marshal(c)
	if err == nil && d.waiting == nil {
		err = errors.New("driver ended")
	}
	if err == nil {
		d.waiting[c.ID] = done
		_, err = d.in.Write(append(line, '\n'))
	}
	d.mu.Unlock()
	if err != nil {
		return nil, err
	}
	a, ok := <-done
	switch {
	case !ok:
		return nil, errors.New("driver ended")
	case a.Error != "":
		return nil, errors.New(a.Error)
	}
	return a.Value, nil
}

// close closes the driver's input and waits for the driver to exit.
func (d *driver) close() error {
	_ = d.in.Close() // the driver may have exited already; Wait reports that
	<-d.read
	return d.process.Wait()
}
