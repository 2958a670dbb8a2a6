// Package textfile reads text files that may have a byte order mark or use UTF-16. Notepad
// can add a byte order mark, and the > operator of older PowerShell versions writes UTF-16.
// Secrets, certificates and configuration files are often saved with these tools. An
// unnoticed byte order mark would change the value of a secret.
//
// The package also accepts PEM text in place of a path, loads certificates and keys, and can replace a file
// atomically.
package textfile

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"golang.org/x/text/encoding"
	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"
)

// Read returns the contents of a file, decoded as described for Decode. If the path is PEM text (see
// IsPEM), Read returns that text. PEM blocks that were joined without a line break are separated.
func Read(path string) (string, error) {
	if IsPEM(path) {
		return restorePEM(path), nil
	}
	raw, err := os.ReadFile(path)
	if err != nil {
		return "", err // the error already includes the path
	}
	text, err := Decode(raw)
	if err != nil {
		return "", fmt.Errorf("%s %w", path, err)
	}
	return separateBlocks(text), nil
}

// Replace atomically replaces the file at path, creating its directory if necessary. After
// a crash, the file contains either the complete old text or the complete new text.
func Replace(path string, text []byte) error {
	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		return err
	}
	file, err := os.CreateTemp(filepath.Dir(path), filepath.Base(path)+".*")
	if err != nil {
		return err
	}
	defer os.Remove(file.Name()) // has no effect after a successful rename
	_, err = file.Write(text)
	if err = errors.Join(err, file.Sync(), file.Close()); err != nil {
		return err
	}
	if err := os.Rename(file.Name(), path); err != nil {
		return err
	}
	dir, err := os.Open(filepath.Dir(path))
	if err != nil {
		return err
	}
	return errors.Join(dir.Sync(), dir.Close())
}

var errBinary = errors.New("contains NUL bytes; save it as UTF-8 text")

// Decode returns raw as UTF-8 text without a byte order mark. It accepts UTF-8, and UTF-16 that starts with
// a byte order mark. Any other encoding is an error, because it would change the value of a secret. The error's
// text follows the name of the input in a sentence.
func Decode(raw []byte) (string, error) {
	text, _, err := transform.Bytes(transform.Chain(unicode.BOMOverride(transform.Nop), encoding.UTF8Validator), raw)
	if err != nil {
		return "", fmt.Errorf("cannot be decoded (%w); save it as UTF-8 text", err)
	}
	if bytes.IndexByte(text, 0) >= 0 { // ASCII in UTF-16 without a byte order mark is valid UTF-8
		return "", errBinary
	}
	return string(text), nil
}
