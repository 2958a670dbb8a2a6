package setup

import (
	"crypto/rand"
	"crypto/sha256"
	_ "embed"
	"encoding/hex"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"
	"strings"

	"hawser/cluster/admin/access"
	"hawser/edge/auth"
	appapi "hawser/edge/backend/api"
	"hawser/edge/node/config"
	"hawser/proto/textfile"
)

//go:embed hawser.yml
var template string

// Paths of the secrets in hawser.yml, relative to the configuration directory.
const (
	hmacSecretFile   = "secrets/hmac.secret"
	resumeSecretFile = "secrets/resume.secret"
	natsSecretFile   = "secrets/nats.secret"
)

// generatedSecrets returns the secrets of the template that the setup may create. The password for an
// external NATS cluster must come from the operator.
func generatedSecrets(natsURL string) []string {
	if natsURL != "" {
		return []string{hmacSecretFile, resumeSecretFile}
	}
	return []string{hmacSecretFile, resumeSecretFile, natsSecretFile}
}

// writeNewConfig writes hawser.yml and the secrets that it refers to. It moves the keys for an external
// NATS cluster from m.Settings into that file.
func (m *Machine) writeNewConfig(j *journal) error {
	text, err := m.Site.addTo(j, template)
	if err != nil {
		return err
	}
	natsURL := m.Settings["nats.url"]
	if natsURL != "" {
		text = strings.Replace(text, embeddedSection, takeNATSSection(m.Settings), 1)
	}
	for _, name := range generatedSecrets(natsURL) {
		if err := writeSecret(j, name); err != nil {
			return err
		}
	}
	admin, err := writeAdminToken(j, nil)
	if err != nil {
		return err
	}
	bearer, key, err := appapi.NewKey("backend", appapi.AnyTenant, appapi.Scopes)
	if err == nil {
		err = j.createConfig(config.APIKeyFile, []byte(bearer+"\n"))
	}
	if err != nil {
		return err
	}
	return j.createConfig("hawser.yml", []byte(strings.NewReplacer("{{ADMIN_TOKEN}}", admin, "{{API_KEY}}", key.String()).Replace(text)))
}

// writeSecret writes a random secret, unless the operator has provided the file.
func writeSecret(j *journal, name string) error {
	if exists(filepath.Join(j.dir, name)) {
		return nil
	}
	pair, err := auth.GenerateKey(auth.HS256)
	if err != nil {
		return err
	}
	return j.createConfig(name, []byte(pair.Secret))
}

// writeMissingSecrets creates the secrets of the template that a saved hawser.yml refers to, if
// they were not saved with it.
func (m *Machine) writeMissingSecrets(j *journal) error {
	text, err := textfile.Read(m.configFile())
	if err != nil {
		return err
	}
	planned, err := m.preview(m.Settings)
	if err != nil {
		return err
	}
	for _, name := range generatedSecrets(planned.NATS.URL) {
		if path := filepath.Join(j.dir, name); strings.Contains(text, "_file: "+name) && !exists(path) {
			m.report("Creating a new secret in %s, because the file is missing.", path)
			if err := writeSecret(j, name); err != nil {
				return err
			}
		}
	}
	return nil
}

// writeAdminToken writes a new admin token, and returns its entry for admin.tokens. The token's name
// differs from those of the given entries.
func writeAdminToken(j *journal, entries []string) (entry string, err error) {
	token, sum, err := access.NewToken(rand.Reader)
	if err != nil {
		return "", err
	}
	name := "root"
	for n := 2; slices.ContainsFunc(entries, func(e string) bool { return strings.HasPrefix(e, name+":") }); n++ {
		name = fmt.Sprint("root", n)
	}
	return name + ":admin:" + sum, j.createConfig(config.AdminTokenFile, []byte(token+"\n"))
}

// provideAdminToken makes sure that secrets/admin.token holds a token that is listed in entries, the
// value of admin.tokens. A new token is listed in the file that defines admin.tokens, because an
// entry in node.env would hide later changes to hawser.yml.
func (m *Machine) provideAdminToken(j *journal, entries []string, settings map[string]string) error {
	path := filepath.Join(j.dir, config.AdminTokenFile)
	token, err := readAdminToken(m.configFile())
	switch {
	case err == nil && grantsAdmin(entries, token):
		return nil
	case err == nil: // the token may have been revoked, so it is not listed again
		return fmt.Errorf("admin.tokens does not give the admin role to the token in %s; delete that file to get a new token", path)
	case !errors.Is(err, fs.ErrNotExist):
		return err
	}
	entry, err := writeAdminToken(j, entries)
	if err != nil {
		return err
	}
	env, err := m.readEnvFile()
	if err != nil {
		return err
	}
	if slices.Contains(config.EnvFileKeys(env), "admin.tokens") {
		m.report("Adding the token in %s to HAWSER_ADMIN_TOKENS in node.env.", path)
		settings["admin.tokens"] = strings.Join(append(slices.Clone(entries), entry), ",")
		return nil
	}
	m.report("Adding the token in %s to admin.tokens in hawser.yml.", path)
	if err := m.listAdminToken(j, entry); err != nil {
		return fmt.Errorf("cannot add a token to admin.tokens in %s: %w\nrun hawser token admin root --role admin, add the entry yourself, and save the token in %s", m.configFile(), err, path)
	}
	return nil
}

func grantsAdmin(entries []string, token string) bool {
	sum := sha256.Sum256([]byte(token))
	return slices.ContainsFunc(entries, func(entry string) bool {
		t, err := access.ParseToken(entry)
		return err == nil && t.Role == access.Admin && strings.EqualFold(t.SHA256, hex.EncodeToString(sum[:]))
	})
}

// listAdminToken adds an entry to admin.tokens in hawser.yml.
func (m *Machine) listAdminToken(j *journal, entry string) error {
	path, err := filepath.EvalSymlinks(m.configFile())
	if err != nil {
		return err
	}
	text, err := textfile.Read(path)
	if err == nil {
		text, err = config.AddAdminToken(text, entry)
	}
	if err == nil {
		err = j.replaceConfig(path, []byte(text))
	}
	if err != nil {
		return err
	}
	if c, err := m.preview(nil); err != nil || !slices.Contains(c.Admin.Tokens, entry) {
		return errors.New("the layout of the file is not supported")
	}
	return nil
}
