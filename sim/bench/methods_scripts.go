package bench

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"context"
	_ "embed"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"

	"hawser/edge/client/js"
	"hawser/sim/testbed"
)

// The scripts take the API's URL, key and tenant as arguments. They read one line at a time. A line with a method and a
// request selects a call. An empty line makes that call, and the script then prints its callCost.
var (
	//go:embed callers/caller.mjs
	javaScriptCaller []byte
	//go:embed callers/caller.py
	pythonCaller string
)

// A scriptCaller uses an SDK in a child process, which times the calls itself.
type scriptCaller struct {
	command *exec.Cmd
	input   io.Writer
	costs   *json.Decoder
	log     *testbed.Tail
}

func openJavaScriptCaller(ctx context.Context, o methodsOptions, s *methodServers) (caller, error) {
	script := filepath.Join(s.cluster.Dir, "caller.mjs")
	err := errors.Join(installJavaScriptSDK(s.cluster.Dir), os.WriteFile(script, javaScriptCaller, 0o600))
	if err != nil {
		return nil, err
	}
	return startScript(ctx, s, o.node, script)
}

// installJavaScriptSDK unpacks the built-in SDK as npm would.
func installJavaScriptSDK(dir string) error {
	unzipped, err := gzip.NewReader(bytes.NewReader(js.Package()))
	if err != nil {
		return err
	}
	for archive := tar.NewReader(unzipped); ; {
		header, err := archive.Next()
		if err == io.EOF {
			return nil
		}
		if err != nil {
			return err
		}
		file := filepath.Join(dir, "node_modules", "hawser", strings.TrimPrefix(header.Name, "package/"))
		content, err := io.ReadAll(archive)
		err = errors.Join(err, os.MkdirAll(filepath.Dir(file), 0o700), os.WriteFile(file, content, 0o600))
		if err != nil {
			return err
		}
	}
}

func openPythonCaller(ctx context.Context, o methodsOptions, s *methodServers) (caller, error) {
	return startScript(ctx, s, o.python, "-B", "-c", pythonCaller)
}

func startScript(ctx context.Context, s *methodServers, program string, args ...string) (caller, error) {
	command := exec.CommandContext(ctx, program, append(args, s.http.url, apiKey, scaleTenant)...)
	log := testbed.NewTail(nil)
	command.Stderr = log
	testbed.Tie(command)
	input, inputErr := command.StdinPipe()
	output, outputErr := command.StdoutPipe()
	if err := errors.Join(inputErr, outputErr); err != nil {
		return nil, err
	}
	return &scriptCaller{command, input, json.NewDecoder(output), log}, command.Start()
}

func (s *scriptCaller) prepare(c apiCall) (timedCall, error) {
	return s.call, s.explain(json.NewEncoder(s.input).Encode(members{"method": c.method, "request": c.request}))
}

func (s *scriptCaller) call(ctx context.Context) (cost callCost, err error) {
	defer context.AfterFunc(ctx, func() { _ = s.command.Process.Kill() })() // fails if the script has exited
	if _, err = io.WriteString(s.input, "\n"); err == nil {
		err = s.costs.Decode(&cost)
	}
	return cost, s.explain(err)
}

// explain ends the script after an error, and adds its last output to the error.
func (s *scriptCaller) explain(err error) error {
	if err == nil {
		return nil
	}
	s.close()
	return fmt.Errorf("%s: %w\n%s", s.command.Path, err, s.log)
}

func (s *scriptCaller) close() {
	_ = s.command.Process.Kill() // fails if the script has exited
	_ = s.command.Wait()         // reports the signal, or that it was called before
}
