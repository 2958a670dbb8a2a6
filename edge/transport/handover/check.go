package handover

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"slices"
	"strings"
	"time"
)

// CheckFlag is the flag that Check adds to the command line. A program that receives it must call
// Answer and exit. Releases without in-place upgrades reject the flag, so they never start serving.
const CheckFlag = "check-upgrade"

// Request describes the running process to the new binary. Like reply, it is exchanged between
// different releases, so its fields must keep their meaning.
type Request struct {
	// Versions holds the version of each part of the state that the running process writes.
	Versions map[string]int `json:"versions"`
	// Fixed holds the current values of the settings that an upgrade cannot change, by key.
	Fixed map[string]string `json:"fixed"`
	// Listening holds the addresses that the running process listens on, as configured.
	Listening []string `json:"listening"`
	// CommandSet is the Raft command set that the cluster uses. Check compares it with the binary's.
	CommandSet uint32 `json:"-"`
}

// reply is the new binary's response to a Request.
type reply struct {
	Release     string `json:"release"`
	Refusal     string `json:"refusal,omitempty"`
	Unsupported bool   `json:"unsupported,omitempty"`
	// CommandSet is the highest Raft command set that the binary supports.
	CommandSet uint32 `json:"command_set,omitempty"`
}

// isOutdated reports whether the binary is older than the previous release. The oldest ones report no command set.
func (r reply) isOutdated() bool {
	return r.CommandSet == 0 || strings.HasPrefix(r.Release, "v0.5.") || strings.HasPrefix(r.Release, "v0.6.")
}

const (
	// checkTimeout limits the run time of the new binary during a check.
	checkTimeout = 30 * time.Second
	// maxOutputBytes limits how much of each of the binary's output streams is kept.
	maxOutputBytes = 16 << 10
)

// Check runs the binary at p.Path with the process's own arguments, and asks it whether it can
// take over. It returns an error that is meant for the operator if the binary fails or refuses.
func Check(ctx context.Context, p Program, r Request) (Checked, error) {
	file, err := os.Stat(p.Path)
	if err != nil {
		return Checked{}, fmt.Errorf("cannot find the new binary: %w", err)
	}
	request, err := json.Marshal(r)
	if err != nil {
		return Checked{}, err
	}
	ctx, cancel := context.WithTimeoutCause(ctx, checkTimeout, fmt.Errorf("no result within %v", checkTimeout))
	defer cancel()
	var stdout, stderr limitedBuffer
	cmd := exec.CommandContext(ctx, p.Path)
	cmd.Args = slices.Concat(p.Args, []string{"--" + CheckFlag})
	// Never empty, because nil would mean the process's own environment.
	cmd.Env = append(withoutVariable(p.Environ, "NOTIFY_SOCKET"), "NOTIFY_SOCKET=")
	cmd.Stdin, cmd.Stdout, cmd.Stderr, cmd.WaitDelay = bytes.NewReader(request), &stdout, &stderr, time.Second
	err = cmd.Run()
	var answer reply
	switch said := strings.TrimSpace(strings.ToValidUTF8(string(stderr.kept), "")); {
	case ctx.Err() != nil:
		return Checked{}, fmt.Errorf("the new binary %s did not finish its check: %w", p.Path, context.Cause(ctx))
	case err != nil && strings.Contains(said, "unknown flag: --"+CheckFlag):
		return Checked{}, outdatedError(p.Path)
	case said == "" && cmd.ProcessState != nil && !cmd.ProcessState.Exited():
		return Checked{}, fmt.Errorf("the new binary %s crashed during its check (%w); the file may be incomplete",
			p.Path, err)
	case err != nil:
		return Checked{}, fmt.Errorf("the new binary %s failed its check (%w): %s",
			p.Path, err, cmp.Or(said, "no output"))
	case json.Unmarshal(stdout.kept, &answer) != nil || answer.Release == "":
		return Checked{}, fmt.Errorf("%s did not respond like a hawser binary", p.Path)
	case answer.isOutdated():
		return Checked{}, outdatedError(p.Path)
	case answer.CommandSet < r.CommandSet:
		// The error is not ErrUnsupported, because the node could not be restarted with this binary either.
		return Checked{}, fmt.Errorf("%s is hawser %s, which does not support the cluster's Raft command set %d; "+
			"the cluster can no longer be rolled back, so install the running release again",
			p.Path, answer.Release, r.CommandSet)
	case answer.Unsupported:
		return Checked{}, fmt.Errorf("%w: %s", ErrUnsupported, answer.Refusal)
	case answer.Refusal != "":
		return Checked{}, fmt.Errorf("the new binary %s rejects the configuration: %s", p.Path, answer.Refusal)
	}
	checked := Checked{Release: answer.Release, path: p.Path, file: file}
	return checked, checked.Unchanged()
}

// outdatedError is not ErrUnsupported, because the cluster would also refuse the node after a restart.
func outdatedError(path string) error {
	return fmt.Errorf("%s is hawser 0.6.0 or earlier, but this release can roll back only to 0.7.0; "+
		"roll every node back to 0.7.0 first", path)
}

// Answer is the new binary's side of Check. It reads the request from in, and writes the result of
// the check function to out.
func Answer(in io.Reader, out io.Writer, release string, commandSet uint32, check func(Request) error) error {
	var r Request
	if err := json.NewDecoder(in).Decode(&r); err != nil {
		return fmt.Errorf("--%s is used only by a running node: %w", CheckFlag, err)
	}
	answer := reply{Release: release, CommandSet: commandSet}
	if err := check(r); err != nil {
		answer.Unsupported = errors.Is(err, ErrUnsupported)
		answer.Refusal = strings.TrimPrefix(err.Error(), ErrUnsupported.Error()+": ")
		// Escaping can make the text six times as long.
		answer.Refusal = answer.Refusal[:min(len(answer.Refusal), maxOutputBytes/8)]
	}
	return json.NewEncoder(out).Encode(answer)
}

// limitedBuffer keeps the first maxOutputBytes that are written to it.
type limitedBuffer struct{ kept []byte }

// Write implements io.Writer.
func (b *limitedBuffer) Write(p []byte) (int, error) {
	b.kept = append(b.kept, p[:min(len(p), maxOutputBytes-len(b.kept))]...)
	return len(p), nil
}

// withoutVariable returns a copy of environ without the variable of the given name.
func withoutVariable(environ []string, name string) []string {
	return slices.DeleteFunc(slices.Clone(environ), func(entry string) bool {
		return strings.HasPrefix(entry, name+"=")
	})
}
