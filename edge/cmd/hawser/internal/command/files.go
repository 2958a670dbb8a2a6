package command

import (
	"errors"
	"fmt"
	"os"
	"strings"

	"hawser/proto/textfile"
)

// ReadSecret reads a secret from the file at path and trims surrounding white space. The
// flag name is used in error messages.
func ReadSecret(flag, path string) (string, error) {
	text, err := textfile.Read(path)
	if err != nil {
		return "", fmt.Errorf("%s: %w", flag, err)
	}
	if text = strings.TrimSpace(text); text == "" {
		return "", fmt.Errorf("%s: %s is empty", flag, path)
	}
	return text, nil
}

// WriteNew creates a file that contains text. It never overwrites an existing file, which
// could be the only copy of a key.
func WriteNew(path, text string, mode os.FileMode) error {
	f, err := os.OpenFile(path, os.O_CREATE|os.O_EXCL|os.O_WRONLY, mode)
	if err != nil {
		return err
	}
	_, err = f.WriteString(text)
	return errors.Join(err, f.Close())
}
