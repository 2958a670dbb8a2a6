package cli

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"hawser/edge/cmd/hawser/internal/command"
	"hawser/edge/node/config"
	"hawser/edge/protocols/centrifugo/centrifugoconfig"
	"hawser/proto/textfile"
)

// translateCentrifugo writes the translation of a Centrifugo deployment to the file "out", or to w.
// If a node would refuse the result, it returns an error and creates no file.
func translateCentrifugo(w, messages io.Writer, d centrifugoconfig.Deployment, out string) error {
	t, err := centrifugoconfig.Translate(d)
	if err != nil {
		return err
	}
	refusal := checkTranslation(t, d.Environ)
	for _, note := range t.Notes {
		fmt.Fprintln(messages, note)
	}
	switch {
	case refusal != nil && out != "":
		return fmt.Errorf("%s was not written, because a node would refuse it; to complete it by hand, omit --out\n%w",
			out, refusal)
	case refusal != nil:
		_, err = io.WriteString(w, t.YAML)
		return errors.Join(errors.New("the result is incomplete, and a node would refuse it"), refusal, err)
	case out != "":
		return writeTranslation(w, t, out)
	case t.PublicKey != "":
		return errors.New(
			"the configuration contains a public key, which needs a file of its own; add --out hawser.yml",
		)
	}
	_, err = io.WriteString(w, t.YAML)
	return err
}

// checkTranslation validates a translation as "hawser config check" would. Of hawser's own
// variables, it applies those that can supply the credentials that the deployment lacks.
func checkTranslation(t centrifugoconfig.Translation, environ []string) error {
	s := config.Sources{
		Base:          config.Default(),
		File:          "translation",
		Input:         strings.NewReader(t.YAML),
		WithoutStored: true,
	}
	s.Environ = slices.DeleteFunc(slices.Clone(environ), func(entry string) bool {
		return !strings.HasPrefix(entry, "HAWSER_CENTRIFUGO_") && !strings.HasPrefix(entry, "HAWSER_AUTH_")
	})
	if t.PublicKey != "" { // the file does not exist yet
		if !textfile.IsPEM(t.PublicKey) {
			return errors.New("the public key for tokens is not in PEM format")
		}
		s.Flags = map[string]string{"centrifugo.token_public_key_file": t.PublicKey}
	}
	cfg, err := config.Load(s)
	if err != nil {
		return err
	}
	return cfg.CheckFiles()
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
