package operate

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/spf13/cobra"
)

func TestPlaceholderOnlyDecrypts(t *testing.T) {
	file := filepath.Join(t.TempDir(), "passphrase")
	if err := os.WriteFile(file, []byte("${THE_PASSPHRASE_THAT_NOBODY_HAS_EXPANDED}\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	read := func(addFlags func(*cobra.Command) keyReader) error {
		cmd := new(cobra.Command)
		readKey := addFlags(cmd)
		if err := cmd.Flags().Set(passphraseFlag, file); err != nil {
			t.Fatal(err)
		}
		_, err := readKey()
		return err
	}
	if encrypt, decrypt := read(addEncryptionFlags), read(addDecryptionFlags); encrypt == nil || decrypt != nil {
		t.Errorf("got %v for encryption and %v for decryption, want an error only for encryption", encrypt, decrypt)
	}
}
