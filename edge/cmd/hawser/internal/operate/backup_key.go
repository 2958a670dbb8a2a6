package operate

import (
	"errors"

	"github.com/spf13/cobra"

	"hawser/cluster/backup"
	"hawser/edge/cmd/hawser/internal/command"
	"hawser/proto/support/secret"
	"hawser/proto/textfile"
)

const passphraseFlag = "passphrase-file"

// A keyReader returns the key that a command's flags select, or nil if they select none.
type keyReader func() (*backup.Key, error)

func addEncryptionFlags(cmd *cobra.Command) keyReader {
	cmd.Flags().String(passphraseFlag, "", "encrypt with the passphrase in this `file`, and include the node-wide secrets")
	return addKeyFlag(cmd, "recipients-file", "encrypt to the age public keys in this `file`, and include the node-wide secrets",
		backup.ParseRecipients, parseNewPassphrase)
}

func addDecryptionFlags(cmd *cobra.Command) keyReader {
	cmd.Flags().String(passphraseFlag, "", "decrypt with the passphrase in this `file`")
	return addKeyFlag(cmd, "identity-file", "decrypt with the age private keys in this `file`",
		backup.ParseIdentities, backup.ParsePassphrase)
}

// parseNewPassphrase refuses a placeholder. Decryption accepts one, so that existing backups stay readable.
func parseNewPassphrase(text string) (*backup.Key, error) {
	if secret.IsPlaceholder(text) {
		return nil, errors.New("the passphrase " + secret.PlaceholderProblem(text))
	}
	return backup.ParsePassphrase(text)
}

// addKeyFlag adds the alternative to passphraseFlag. An empty path is an error, so that an unset
// variable in a script cannot turn the encryption off.
func addKeyFlag(cmd *cobra.Command, name, usage string, parse, parsePassphrase func(string) (*backup.Key, error)) keyReader {
	flags := cmd.Flags()
	flags.String(name, "", usage)
	return func() (key *backup.Key, err error) {
		name, parse := name, parse
		switch {
		case flags.Changed(name) && flags.Changed(passphraseFlag):
			return nil, command.Usagef("--%s cannot be combined with --%s", name, passphraseFlag)
		case flags.Changed(passphraseFlag):
			name, parse = passphraseFlag, parsePassphrase
		case !flags.Changed(name):
			return nil, nil
		}
		text, err := textfile.Read(flags.Lookup(name).Value.String())
		if err == nil {
			key, err = parse(text)
		}
		if err != nil {
			return nil, command.Usagef("--%s: %w", name, err)
		}
		return key, nil
	}
}
