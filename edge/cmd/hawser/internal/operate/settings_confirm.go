package operate

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"

	"github.com/spf13/cobra"

	"hawser/cluster/admin/adminclient"
	"hawser/cluster/admin/api"
	"hawser/edge/cmd/hawser/internal/command"
	"hawser/edge/cmd/hawser/internal/remote"
)

var errNotConfirmed = errors.New("nothing was changed, because the change was not confirmed")

// openKeyboard returns the terminal on which a person can respond to a prompt, or nil if there is none.
func openKeyboard(cmd *cobra.Command, usesStdin bool) *os.File {
	in, isFile := cmd.InOrStdin().(*os.File)
	canRespond := usesStdin
	if !usesStdin {
		canRespond = isFile && isTerminal(in)
	}
	if !canRespond || !isTerminal(cmd.ErrOrStderr()) {
		return nil
	}
	if !usesStdin {
		return in
	}
	keyboard, _ := os.Open("/dev/tty") // fails for a process without a controlling terminal
	return keyboard
}

// confirmRisks does a dry run on a terminal, and asks if the change would revoke a key, bring back a removed
// key or discard data. It ties the request to the version that the dry run has seen.
func confirmRisks(cmd *cobra.Command, access *remote.Access, request *api.ChangeSettings, usesStdin bool) error {
	keyboard := openKeyboard(cmd, usesStdin)
	if keyboard == nil {
		return nil
	}
	if usesStdin {
		defer keyboard.Close()
	}
	var outcome *api.SettingsOutcome
	err := access.Call(cmd.Context(), func(ctx context.Context, c *adminclient.Client) (err error) {
		outcome, err = sendSettings(ctx, c, *request, true)
		return err
	})
	if err != nil || len(outcome.Risks)+len(outcome.Revoked) == 0 {
		return err
	}
	request.IfVersion = &outcome.Version
	prompt := cmd.ErrOrStderr()
	printDifferences(prompt, outcome.Differences)
	for _, risk := range outcome.Risks {
		fmt.Fprintln(prompt, "hawser: warning:", command.Printable(risk))
	}
	if len(outcome.Revoked) > 0 {
		fmt.Fprintf(prompt, "The removed credentials of %s can never be used again.\n",
			strings.Join(outcome.Revoked, ", "))
	}
	fmt.Fprint(prompt, "Apply this change? [y/N] ")
	switch strings.ToLower(readLine(cmd.Context(), keyboard)) {
	case "y", "yes":
		return nil
	}
	return errNotConfirmed
}

// readLine returns "" if ctx ends first. A read from a terminal cannot be interrupted, so its goroutine
// then ends with the process.
func readLine(ctx context.Context, in io.Reader) string {
	lines := make(chan string, 1)
	go func() {
		line, _ := bufio.NewReader(in).ReadString('\n')
		lines <- strings.TrimSpace(line)
	}()
	select {
	case line := <-lines:
		return line
	case <-ctx.Done():
		return ""
	}
}
