//go:build slow

package protocols

import (
	"net"
	"os/exec"
	"strings"
	"testing"

	"hawser/tests/harness"
	"hawser/tests/testkit"
)

// cfExample returns a page's first code block in the given language.
func cfExample(t *testing.T, page, language string) string {
	_, rest, _ := strings.Cut(harness.MustRead(t, harness.FromRoot("deploy/manual/optional/centrifugo/"+page)), "```"+language+"\n")
	code, _, found := strings.Cut(rest, "```")
	if !found {
		t.Fatalf("%s has no %s example", page, language)
	}
	return code
}

func TestCentrifugoProxyExample(t *testing.T) {
	if _, err := exec.LookPath("node"); err != nil {
		t.Skip("Node.js is not installed")
	}
	t.Parallel()
	address := harness.FreeAddresses(t, 1)[0]
	host, port, _ := net.SplitHostPort(address)
	relocate := strings.NewReplacer("127.0.0.1", host, "3000", port).Replace
	startListener(t, address, exec.CommandContext(t.Context(), "node", "--input-type=module",
		"-e", relocate(cfExample(t, "proxies.md", "js"))))
	url := cfURL(harness.Start(t, harness.Setup{Config: relocate(cfExample(t, "proxies.md", "yaml"))}).Edge)
	ann, stranger := dialWith(t, url), dialWith(t, url)
	stranger.send(`{"id":1,"connect":{}}`)
	stranger.want("close 4501 log in first")
	ann.send(`{"id":1,"connect":{"data":{"session":"s3cret"}}}` + "\n" +
		`{"id":2,"subscribe":{"channel":"chat:lobby"}}`)
	ann.want(`{"id":1,"connect":…`, `{"id":2,"subscribe":{}}`)
	ann.send(`{"id":3,"subscribe":{"channel":"chat:staff"}}`)
	ann.want(`{"id":3,"error":{"code":1001,"message":"members only"}}`)
}

func TestCentrifugoMigrationExample(t *testing.T) {
	t.Parallel()
	example := func(language string) string {
		return harness.Substitute(t, cfExample(t, "migrate.md", language), "a long random key", harness.Secret)
	}
	got, _, _ := harness.Run(t, nil, "config", "starter",
		"--from-centrifugo", writeCFConfig(t, example("json")))
	if want := example("yaml"); got != want {
		t.Errorf("got\n%s\nwant\n%s", got, want)
	}
}

// startListener starts a command that has the test's context, and waits until it accepts connections.
func startListener(t *testing.T, address string, cmd *exec.Cmd) {
	harness.Tie(cmd)
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = cmd.Wait() }) // the context kills the process
	testkit.Eventually(t, cmd.Path+" listens", func() bool {
		conn, err := net.Dial("tcp", address)
		return err == nil && conn.Close() == nil
	})
}
