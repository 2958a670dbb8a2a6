package cli

import (
	"fmt"
	"io"
	"os"
	"path/filepath"

	"hawser/edge/cmd/hawser/internal/command"
	"hawser/edge/protocols/centrifugo/centrifugoconfig"
	"hawser/proto/textfile"
)

// translateCentrifugo writes the translation of a Centrifugo configuration to the file "out", or to w.
func translateCentrifugo(w, messages io.Writer, from, out string) error {
	text, err := textfile.Read(from)
	if err != nil {
		return err
	}
	t, err := centrifugoconfig.Translate([]byte(text))
	switch {
	case err != nil:
		return fmt.Errorf("%s: %w", from, err)
	case out != "":
		err = writeTranslation(w, t, out)
	case t.PublicKey != "":
		return fmt.Errorf("%s contains a public key, which needs a file of its own; add --out hawser.yml", from)
	default:
		_, err = io.WriteString(w, t.YAML)
	}
	if err != nil {
		return err
	}
	for _, note := range t.Notes {
		fmt.Fprintln(messages, note)
	}
	return nil
}

func writeTranslation(w io.Writer, t centrifugoconfig.Translation, path string) error {
	if _, err := os.Lstat(path); err == nil {
		return fmt.Errorf("%s already exists; choose another name or remove the file", path)
	}
	if keyFile := filepath.Join(filepath.Dir(path), centrifugoconfig.PublicKeyFile); t.PublicKey != "" {
		if err := command.WriteNew(keyFile, t.PublicKey, 0o644); err != nil {
			return err
		}
		fmt.Fprintln(w, keyFile)
	}
	if err := command.WriteNew(path, t.YAML, 0o600); err != nil {
		return err
	}
	fmt.Fprintln(w, path)
	return nil
}
