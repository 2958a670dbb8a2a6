package harness

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"hawser/sim/testbed/ledger"
)

// SDKApp is a running program from testdata/release that contains two SDK clients.
// SDKApp.finish waits for the goroutines that exec.Cmd started.
type SDKApp struct {
	t       *testing.T
	Name    string
	Channel string // channel that the program publishes to
	command *exec.Cmd
	Input   io.WriteCloser // the program's stdin; it starts publishing when it reads the first byte and stops at EOF
	log     bytes.Buffer

	mu sync.Mutex
	// Guarded by mu.
	rest     []byte                         // incomplete line of output
	Sessions [2]string                      // each client's session ID, set once it has subscribed to all channels
	received [2]map[string]*ledger.Sequence // messages that each client received, keyed by channel
	troubles []string                       // problems that the program reported
	refused  []uint64                       // numbers of the messages that could not be published
	last     uint64                         // number of the last message published, or 0 until Input is closed
}

// sdkReport is one line of an SDKApp's output.
type sdkReport struct {
	Client                    int
	Session, Channel, Trouble string
	Number, Said, Refused     uint64
}

// StartApp starts a program without waiting for it to connect.
func StartApp(t *testing.T, name string, command []string, flags ...string) *SDKApp {
	t.Helper()
	a := &SDKApp{t: t, Name: name, Channel: "room." + name, received: [2]map[string]*ledger.Sequence{{}, {}}}
	a.command = exec.Command(command[0], append(slices.Clone(command[1:]), flags...)...)
	a.command.Env, a.command.Stdout, a.command.Stderr = cleanEnviron(), a, &a.log
	Tie(a.command)
	input, err := a.command.StdinPipe()
	if err != nil {
		t.Fatal(err)
	}
	a.Input = input
	if err := a.command.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(a.finish)
	return a
}

func (a *SDKApp) finish() {
	_ = a.command.Process.Kill()
	_ = a.command.Wait() // the process was killed on purpose
	if a.t.Failed() {
		last := make(map[string][2]uint64) // last message number received, keyed by channel and indexed by client
		for i, heard := range a.received {
			for channel, tally := range heard {
				numbers := last[channel]
				numbers[i] = tally.Last
				last[channel] = numbers
			}
		}
		a.t.Logf("%s: received up to %v; refused %v; troubles %q; %s",
			a.Name, last, a.refused, a.troubles, a.log.String())
	}
}

// Write implements io.Writer. It parses each line of the program's output as an sdkReport.
func (a *SDKApp) Write(p []byte) (int, error) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.rest = append(a.rest, p...)
	for {
		line, rest, whole := bytes.Cut(a.rest, []byte("\n"))
		if !whole {
			return len(p), nil
		}
		a.rest = rest
		var r sdkReport
		if err := json.Unmarshal(line, &r); err != nil {
			r.Trouble = fmt.Sprintf("%q: %v", line, err)
		}
		a.recordReport(r)
	}
}

// recordReport processes one line of the program's output. The caller must hold mu.
func (a *SDKApp) recordReport(r sdkReport) {
	switch {
	case r.Trouble != "":
		now := time.Now().Format("15:04:05.000")
		a.troubles = append(a.troubles, fmt.Sprintf("%s client %d: %s", now, r.Client, r.Trouble))
	case r.Session != "":
		a.Sessions[r.Client] = r.Session
	case r.Refused > 0:
		a.refused = append(a.refused, r.Refused)
	case r.Said > 0:
		a.last = r.Said
	default:
		if a.received[r.Client][r.Channel] == nil {
			a.received[r.Client][r.Channel] = new(ledger.Sequence)
		}
		a.received[r.Client][r.Channel].Record(r.Number)
	}
}

// Connected reports whether both clients have subscribed to all channels.
func (a *SDKApp) Connected() bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	return !slices.Contains(a.Sessions[:], "")
}

// Least returns the highest message number that both clients have received on the given
// channel.
func (a *SDKApp) Least(channel string) uint64 {
	a.mu.Lock()
	defer a.mu.Unlock()
	n := ^uint64(0)
	for _, heard := range a.received {
		if heard[channel] == nil {
			return 0
		}
		n = min(n, heard[channel].Last)
	}
	return n
}

// LastPublished returns the number of the last message that the program published, or 0 if
// the program is still publishing.
func (a *SDKApp) LastPublished() uint64 {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.last
}

// Refusals returns the numbers of the messages that the program failed to publish.
func (a *SDKApp) Refusals() []uint64 {
	a.mu.Lock()
	defer a.mu.Unlock()
	return slices.Clone(a.refused)
}

// IgnoreMissing excludes the given message numbers from the check for lost messages.
func (a *SDKApp) IgnoreMissing(channel string, numbers []uint64) {
	a.mu.Lock()
	defer a.mu.Unlock()
	for _, heard := range a.received {
		for _, n := range numbers {
			heard[channel].Excuse(n)
		}
	}
}

// ForgetTroubles discards the errors that the clients have reported, for example during a planned outage.
func (a *SDKApp) ForgetTroubles() {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.troubles = nil
}

// Check verifies that both clients received each numbered message exactly once and in
// order, and that neither client reported an error.
func (a *SDKApp) Check() {
	a.t.Helper()
	a.mu.Lock()
	defer a.mu.Unlock()
	few := FirstErrors{T: a.t}
	defer few.Done()
	for _, trouble := range a.troubles {
		few.Errorf("%s reported: %s", a.Name, trouble)
	}
	for i, heard := range a.received {
		for channel, h := range heard {
			if err := checkSequence(h); err != nil {
				few.Errorf("client %d of %s on %s: %v", i, a.Name, channel, err)
			}
		}
	}
}

// AppCommands returns the commands that run the test programs with the SDKs of the previous release
// and of the current version, keyed by name. JavaScript programs are omitted if Node.js is not installed.
func AppCommands(t *testing.T) map[string][]string {
	t.Helper()
	const appDir = "tests/harness/testdata/release/app"
	present, err := filepath.Abs(FromRoot(appDir))
	if err != nil {
		t.Fatal(err)
	}
	commands := map[string][]string{}
	for version, root := range map[string]string{"release": Previous.Tree(t), "present": FromRoot(".")} {
		program, err := compile(root, "./"+appDir)
		if err != nil {
			t.Fatal(err)
		}
		commands["go-"+version] = []string{program}
		if node := NodeCommand(t); node != nil {
			commands["js-"+version] = append(node, present+".mjs", filepath.Join(root, "edge/client/js/dist/hawser.js"))
		}
	}
	return commands
}

// NodeCommand returns the command that runs Node.js with WebSocket support, which Node.js
// 20 enables only with a flag. The result is nil if Node.js is not installed.
func NodeCommand(t *testing.T) []string {
	t.Helper()
	version, err := exec.Command("node", "--version").Output()
	if err != nil {
		t.Logf("skipping the JavaScript SDK: %v", err)
		return nil
	}
	if strings.HasPrefix(string(version), "v20.") {
		return []string{"node", "--experimental-websocket"}
	}
	return []string{"node"}
}
