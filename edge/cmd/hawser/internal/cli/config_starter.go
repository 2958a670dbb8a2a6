package cli

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/spf13/cobra"

	"hawser/edge/auth"
	appapi "hawser/edge/backend/api"
	"hawser/edge/cmd/hawser/internal/command"
	"hawser/edge/node/config"
	"hawser/proto/textfile"
)

func newConfigStarter() *cobra.Command {
	out := ""
	cmd := &cobra.Command{
		Use:   "starter",
		Short: "Create a short configuration file for a small production setup",
		Long: "starter prints a configuration with token authentication, the HTTP API and history. Only the channels\n" +
			"chat and public.> are open to every client; a token must grant any other channel. It generates an API\n" +
			"key and prints it once, on standard error. The configuration contains only the hash of the key.\n\n" +
			"With --out FILE it writes the configuration to FILE, and beside it the files secret (for client tokens)\n" +
			"and api-key, which only you can read. It never overwrites a file.",
		Example: "  hawser config starter --out hawser.yml && hawser serve --config hawser.yml",
		Args:    cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			bearer, _, err := appapi.NewKey("starter", appapi.AnyTenant, appapi.Scopes)
			if err != nil {
				return err
			}
			if out != "" {
				return writeStarter(cmd.OutOrStdout(), cmd.ErrOrStderr(), out, bearer)
			}
			if _, err := io.WriteString(cmd.OutOrStdout(), config.StarterWithKey(bearer)); err != nil {
				return err
			}
			fmt.Fprintf(cmd.ErrOrStderr(), "API key: %s\nSave it now: the configuration contains only its hash.\n", bearer)
			return nil
		},
	}
	cmd.Flags().StringVar(&out, "out", "", "write this `file`, the token secret and the API key instead of printing")
	return cmd
}

// writeStarter writes the starter files and lists them on w. The configuration is written
// last, so that the command can be repeated after a failure; it then reuses the secrets.
func writeStarter(w, messages io.Writer, path, bearer string) error {
	if _, err := os.Lstat(path); err == nil {
		return fmt.Errorf("%s exists: name another file, or move it away", path)
	}
	pair, err := auth.GenerateKey(auth.HS256)
	if err != nil {
		return err
	}
	if _, err := createSecretFile(w, filepath.Join(filepath.Dir(path), config.StarterSecret), pair.Secret); err != nil {
		return err
	}
	keyFile := filepath.Join(filepath.Dir(path), config.StarterAPIKey)
	created, err := createSecretFile(w, keyFile, bearer+"\n")
	if err == nil && !created {
		bearer, err = readAPIKey(keyFile, len(bearer))
	}
	if err != nil {
		return err
	}
	if err := command.WriteNew(path, config.StarterWithKey(bearer), 0o644); err != nil {
		return err
	}
	fmt.Fprintln(w, path)
	if created {
		fmt.Fprintf(messages, "API key: %s\nIt is saved in %s for your application; %s contains only its hash.\n", bearer, keyFile, path)
	}
	return nil
}

// createSecretFile writes a file that only its owner can read, unless the file exists.
func createSecretFile(w io.Writer, path, text string) (created bool, err error) {
	switch err := command.WriteNew(path, text, 0o600); {
	case errors.Is(err, fs.ErrExist):
		fmt.Fprintln(w, path, "(already exists)")
		return false, nil
	case err != nil:
		return false, err
	}
	fmt.Fprintln(w, path)
	return true, nil
}

// readAPIKey reads the key of an earlier run. It rejects anything that is shorter than a
// generated key, such as the key of hawser dev.
func readAPIKey(path string, minBytes int) (string, error) {
	text, err := textfile.Read(path)
	if err != nil {
		return "", err
	}
	words := strings.Fields(text)
	if len(words) != 1 || len(words[0]) < minBytes {
		return "", fmt.Errorf("%s exists and is not an API key of at least %d characters: move it away", path, minBytes)
	}
	return words[0], nil
}
