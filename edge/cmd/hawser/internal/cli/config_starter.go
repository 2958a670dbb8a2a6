package cli

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"hawser/edge/auth"
	appapi "hawser/edge/backend/api"
	"hawser/edge/cmd/hawser/internal/command"
	"hawser/edge/node/config"
	"hawser/edge/protocols/centrifugo/centrifugoconfig"
	"hawser/proto/support/secret"
	"hawser/proto/textfile"
)

func newConfigStarter(p command.Process) *cobra.Command {
	out, from := "", centrifugoconfig.Deployment{Environ: p.Environ}
	cmd := &cobra.Command{
		Use:   "starter",
		Short: "Create a short configuration file for a small production setup",
		Long: "Print a configuration that enables token authentication, the HTTP API and history. Every client\n" +
			"may use the channel \"chat\" and those that start with \"public:\" or \"public.\". For all others, the\n" +
			"client's token must grant access. The command also generates an API key and prints the key once\n" +
			"to standard error. The configuration contains only the key's hash.\n\n" +
			"With --out FILE, the configuration is written to FILE. Two more files are created in the same\n" +
			"directory: \"secret\" holds the secret for signing tokens, and \"api-key\" holds the API key.\n" +
			"Existing files are never overwritten.\n\n" +
			"With --from-centrifugo FILE, the command instead translates the configuration of Centrifugo 5 or\n" +
			"6, including the CENTRIFUGO_* variables in the environment or in the file of --centrifugo-env.\n" +
			"The result contains the secrets, and allows clients no more than the original. The command lists\n" +
			"the settings that it cannot translate.",
		Example: "  hawser config starter --out hawser.yml && hawser serve --config hawser.yml\n" +
			"  hawser config starter --from-centrifugo config.json --out hawser.yml\n" +
			"  hawser config starter --from-centrifugo config.yaml --centrifugo-env compose.yml --out hawser.yml",
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if cmd.Flags().Changed("centrifugo-version") && from.Version != 5 && from.Version != 6 {
				return command.Usage(errors.New("--centrifugo-version must be 5 or 6"))
			}
			centrifugoFlags := []string{"from-centrifugo", "centrifugo-env", "centrifugo-version"}
			if slices.ContainsFunc(centrifugoFlags, cmd.Flags().Changed) {
				return translateCentrifugo(cmd.OutOrStdout(), cmd.ErrOrStderr(), from, out)
			}
			isCentrifugoVariable := func(entry string) bool { return strings.HasPrefix(entry, "CENTRIFUGO_") }
			if slices.ContainsFunc(p.Environ, isCentrifugoVariable) {
				fmt.Fprintln(cmd.ErrOrStderr(),
					"The CENTRIFUGO_* variables were not translated. "+
						"To translate them, add --centrifugo-version 5 or 6.")
			}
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
			fmt.Fprintf(cmd.ErrOrStderr(),
				"API key: %s\nSave this key now, because the configuration contains only its hash.\n", bearer)
			return nil
		},
	}
	cmd.Flags().StringVar(&out, "out", "",
		"write the configuration to this `file`; the token signing secret and the API key are saved next to it")
	cmd.Flags().StringVar(&from.File, "from-centrifugo", "",
		"translate this Centrifugo configuration `file`, in JSON, YAML or TOML")
	cmd.Flags().StringVar(&from.VariableFile, "centrifugo-env", "",
		"translate the CENTRIFUGO_* variables in this environment `file` or Compose file")
	cmd.Flags().IntVar(&from.Version, "centrifugo-version", 0,
		"read the settings as this `version` of Centrifugo does, which must be 5 or 6")
	return cmd
}

// writeStarter writes the starter files and prints their paths to w. It writes the
// configuration file last, so that the command can be run again after a failure. The second
// run reuses any secrets that the first run wrote.
func writeStarter(w, messages io.Writer, path, bearer string) error {
	if _, err := os.Lstat(path); err == nil {
		return fmt.Errorf("%s already exists; choose another name or remove the file", path)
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
		fmt.Fprintf(messages,
			"API key: %s\nThe key is saved in %s for your application to use; %s contains only its hash.\n",
			bearer, keyFile, path)
	}
	return nil
}

// createSecretFile creates a file that only its owner can read. If the file already exists,
// it is left unchanged.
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

// readAPIKey reads the API key that an earlier run of the command saved. It rejects any key
// that is shorter than a generated key, such as the key that "hawser dev" uses.
func readAPIKey(path string, minBytes int) (string, error) {
	text, err := textfile.Read(path)
	if err != nil {
		return "", err
	}
	words := strings.Fields(text)
	if len(words) != 1 || len(words[0]) < minBytes {
		return "", fmt.Errorf(
			"%s exists but does not contain an API key of at least %d characters; remove or rename the file",
			path, minBytes)
	}
	if secret.IsPlaceholder(words[0]) {
		return "", fmt.Errorf("the API key in %s %s", path, secret.PlaceholderProblem(words[0]))
	}
	return words[0], nil
}
