//go:build slow

package cli

import (
	"net/http"
	"regexp"
	"strings"
	"syscall"
	"testing"

	"hawser/edge/cmd/hawser/internal/command"
)

// TestChannelCommands publishes to a channel whose name must be escaped in URLs and NATS
// subjects, and then reads, explains and purges it.
func TestChannelCommands(t *testing.T) {
	node := hawser.Start(t, nil, freePorts(t))
	urls := banner(t, node, "WebSocket", "admin")
	get(t, urls[1], http.StatusOK)
	url, admin := "--url="+urls[0], "--admin="+strings.TrimSuffix(urls[1], "/readyz")
	awaitNodes(t, strings.TrimPrefix(admin, "--admin="))
	const channel = "chat:ann@example.org/50% off"
	for _, step := range []struct {
		args []string
		code int
		want string // a regular expression for standard output followed by standard error
	}{
		{[]string{"pub", "demo", channel, "secret", "--event=typed", url}, command.ExitOK, ``},
		{[]string{"pub", "demo", channel, "2", url}, command.ExitOK, ``},
		{[]string{"pub", "demo", "chat:other", "kept", url}, command.ExitOK, ``},
		{[]string{"sub", "demo", channel, "--history=2", "--count=2", "--details", url}, command.ExitOK,
			`^20\S+Z\t1\ttyped\tsecret\n20\S+Z\t2\t-\t2\n`},
		{
			[]string{"explain", "channel", "demo", channel, admin},
			command.ExitOK,
			`(?s)^channel +demo/chat:ann@example\.org/50% off\nNATS subject +hw\.pub\.demo\.chat:ann@example\.org/50%25%20off\n.*history +2 publications`,
		},
		{[]string{"channel", "purge", "demo", channel, admin}, command.ExitUsage, `add --yes`},
		{[]string{"explain", "channel", "demo", channel, admin}, command.ExitOK, `history +2 publications`},
		{[]string{"channel", "purge", "demo", channel, "--yes", admin}, command.ExitOK,
			`^purged channel chat:ann@example\.org/50% off in tenant demo\n$`},
		{[]string{"explain", "channel", "demo", channel, admin}, command.ExitOK, `history +no publications`},
		{[]string{"pub", "demo", channel, "new", url}, command.ExitOK, ``},
		{[]string{"sub", "demo", channel, "--history=3", "--count=1", url}, command.ExitOK, `^new\n`},
		{[]string{"sub", "demo", "chat:other", "--history=3", "--count=1", url}, command.ExitOK, `^kept\n`},
		{[]string{"channel", "purge", "demo", "state:board", "--yes", admin}, command.ExitOK,
			`^purged channel state:board`},
		{[]string{"channel", "purge", "demo", "fire.x", "--yes", admin}, command.ExitFailed, `history`},
		{[]string{"channel", "purge", "demo", "chat:*", "--yes", admin}, command.ExitUsage, `wildcard`},
	} {
		r := run(step.args...)
		if r.Code != step.code || !regexp.MustCompile(step.want).MatchString(r.Stdout+r.Stderr) {
			t.Errorf("%q: got %+v, want exit %d and %s", step.args, r, step.code, step.want)
		}
	}
	node.Signals <- syscall.SIGTERM
	if code := node.Wait(); code != command.ExitOK {
		t.Errorf("exit %d, want 0", code)
	}
}
