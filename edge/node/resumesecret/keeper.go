package resumesecret

import (
	"crypto/rand"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"regexp"
	"strings"

	"hawser/edge/node/component"
	"hawser/edge/node/config"
	"hawser/proto/textfile"
)

// FileName is the name of the secret's file in node.data_dir.
const FileName = "generated-resume-secret"

// Keeper holds the generated secret. Its file exists only while the secret is in use, so a secret
// that the operator has replaced does not return after a restart.
type Keeper struct {
	// Immutable after Open.
	log    *slog.Logger
	path   string
	secret string
}

var _ component.Reloader = (*Keeper)(nil)

// Open chooses the secret. The one that an in-place upgrade has passed on takes precedence over the file,
// because the connected clients hold its tokens. A failure only costs sessions, so it is merely logged.
func Open(env component.Env, inherited string) *Keeper {
	cfg := env.Config()
	k := &Keeper{log: env.Log, path: filepath.Join(cfg.Node.DataDir, FileName), secret: inherited}
	if k.secret == "" && cfg.Auth.ResumeSecret == "" {
		var err error
		if k.secret, err = Read(cfg.Node.DataDir); err != nil && !errors.Is(err, fs.ErrNotExist) {
			k.log.Warn("cannot read the generated resume secret, so clients get new sessions", "err", err)
		}
	}
	if k.secret == "" {
		k.secret = rand.Text() + rand.Text()
	}
	k.updateFile(cfg)
	return k
}

// Secret returns the generated secret.
func (k *Keeper) Secret() string { return k.secret }

// Reload implements component.Reloader.
func (k *Keeper) Reload(next config.Config) error {
	k.updateFile(next)
	return nil
}

// generatedFormat matches two results of rand.Text, which may become longer in a later version of Go.
var generatedFormat = regexp.MustCompile(`^[A-Z2-7]{52,}$`)

// Read returns the secret that is stored in a data directory.
func Read(dataDir string) (string, error) {
	path := filepath.Join(dataDir, FileName)
	text, err := os.ReadFile(path)
	if err != nil {
		return "", err
	}
	secret := strings.TrimSpace(string(text))
	if !generatedFormat.MatchString(secret) {
		return "", fmt.Errorf("%s is damaged", path)
	}
	return secret, nil
}

func (k *Keeper) updateFile(c config.Config) {
	info, err := os.Stat(k.path)
	saved, _ := Read(c.Node.DataDir) // "" if the file is missing or unusable
	isPrivate := err == nil && info.Mode().Perm()&0o077 == 0
	switch configured := c.Auth.ResumeSecret.Reveal(); {
	case configured == "" && (saved != k.secret || !isPrivate):
		if err := textfile.Replace(k.path, []byte(k.secret+"\n")); err != nil { // only the owner can read the result
			k.log.Warn("cannot save the generated resume secret, so a restart will end all sessions", "err", err)
		}
	case configured != "" && err == nil && saved != configured: // auth.resume_secret_file may name this file
		if err := os.Remove(k.path); err != nil {
			k.log.Warn("cannot remove the generated resume secret, which auth.resume_secret replaces", "err", err)
		}
	}
}
