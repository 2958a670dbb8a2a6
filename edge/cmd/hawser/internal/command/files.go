package command

import (
	"errors"
	"fmt"
	"os"
	"strings"

	"hawser/proto/textfile"
)

// ReadSecret reads the file named by a flag and trims surrounding white space.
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

// WriteNew creates a file. It fails if the file exists, because that file may be the only
// copy of a key.
func WriteNew(path, text string, mode os.FileMode) error {
	f, err := os.OpenFile(path, os.O_CREATE|os.O_EXCL|os.O_WRONLY, mode)
	if err != nil {
		return err
	}
	_, err = f.WriteString(text)
	return errors.Join(err, f.Close())
}
