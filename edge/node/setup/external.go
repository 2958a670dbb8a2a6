package setup

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/url"
	"path/filepath"
	"strings"
	"time"

	"hawser/cluster/fabric"
	"hawser/edge/node/config"
	"hawser/edge/node/messaging"
	"hawser/proto/support/ticks"
	"hawser/proto/textfile"
)

// natsFile is a file that a node needs for an external NATS cluster.
type natsFile struct {
	key      string // the setting that names the file
	name     string // the path of the copy, relative to the configuration directory
	isSecret bool   // whether the key without _file takes the content
}

var natsFiles = []natsFile{
	{"nats.password_file", natsSecretFile, true},
	{"nats.token_file", "secrets/nats.token", true},
	{"nats.credentials_file", "secrets/nats.creds", false},
	{"nats.tls_ca_file", "secrets/nats-ca.crt", false},
	{"nats.tls_cert_file", "secrets/nats.crt", false},
	{"nats.tls_key_file", "secrets/nats.key", false},
}

// importNATSFiles copies the credentials and the certificates for an external NATS cluster into the
// configuration directory, from which joining machines receive them. It returns a Machine whose
// settings name the copies and contain no NATS secret.
func (m *Machine) importNATSFiles(j *journal) (*Machine, error) {
	if m.Settings["nats.url"] == "" {
		return m, nil
	}
	imported := *m
	imported.Settings = maps.Clone(m.Settings)
	if err := splitLogin(imported.Settings); err != nil {
		return nil, err
	}
	for _, f := range natsFiles {
		if err := imported.importFile(j, f); err != nil {
			return nil, err
		}
	}
	return &imported, m.shareSavedFiles(j) // the operator may have put a file in place
}

func (m *Machine) importFile(j *journal, f natsFile) (err error) {
	path, text := m.Settings[f.key], ""
	if key := strings.TrimSuffix(f.key, "_file"); f.isSecret {
		if text = m.Settings[key]; text != "" && path != "" {
			return fmt.Errorf("%s and %s are both set; remove one of them", key, f.key)
		}
		delete(m.Settings, key)
	}
	if path == "" && text == "" {
		return nil
	}
	m.Settings[f.key] = f.name
	if path == "" {
		return j.createConfig(f.name, []byte(text))
	}
	if beside := filepath.Join(j.dir, path); !exists(path) && exists(beside) { // as the node would
		path = beside
	}
	if whole, _ := filepath.Abs(path); whole == filepath.Join(j.dir, f.name) {
		return nil // loading the configuration reports a missing file
	}
	if text, err = textfile.Read(path); err != nil {
		return fmt.Errorf("%s: %w", f.key, err)
	}
	return j.copyConfig(f.name, textfile.Name(path), []byte(text))
}

// splitLogin moves the credentials in nats.url to their own keys.
func splitLogin(settings map[string]string) error {
	var servers []string
	var login *url.Userinfo
	for text := range strings.SplitSeq(settings["nats.url"], ",") {
		u, err := url.Parse(strings.TrimSpace(text))
		if err != nil {
			return nil // loading the configuration reports the URL without its credentials
		}
		if login != nil && u.User != nil && login.String() != u.User.String() {
			return errors.New("nats.url: the servers have different credentials, but a node has only one login")
		}
		login, u.User = cmp.Or(u.User, login), nil
		servers = append(servers, u.String())
	}
	if login == nil {
		return nil
	}
	for _, key := range []string{"user", "password", "password_file", "token", "token_file", "credentials_file"} {
		if settings["nats."+key] != "" {
			return fmt.Errorf("nats.%s cannot be combined with credentials in nats.url; remove one of them", key)
		}
	}
	settings["nats.url"] = strings.Join(servers, ",")
	if password, hasPassword := login.Password(); hasPassword {
		settings["nats.user"], settings["nats.password"] = login.Username(), password
	} else {
		settings["nats.token"] = login.Username()
	}
	return nil
}

// embeddedSection is the part of the template that an external NATS cluster replaces.
const embeddedSection = "nats:\n  tls: required\n  user: hawser\n  password_file: " + natsSecretFile + "\n"

// takeNATSSection removes the keys for an external NATS cluster from the settings, and returns them as a
// section of hawser.yml.
func takeNATSSection(settings map[string]string) string {
	keys := []string{"nats.url", "nats.jetstream_domain", "nats.user"}
	for _, f := range natsFiles {
		keys = append(keys, f.key)
	}
	section := "nats:\n"
	for _, key := range keys {
		if value := settings[key]; value != "" {
			quoted, _ := json.Marshal(value) // strings cannot fail
			section += fmt.Sprintf("  %s: %s\n", strings.TrimPrefix(key, "nats."), quoted)
		}
		delete(settings, key)
	}
	return section
}

// natsRetryInterval is the time between attempts to reach an external NATS cluster.
const natsRetryInterval = time.Second

// checkExternalNATS verifies that the node can use the external NATS cluster, if it has one. It waits for
// servers that are not available, because they may be set up at the same time.
func (m *Machine) checkExternalNATS(ctx context.Context, c config.Config) error {
	if c.NATS.URL == "" {
		return nil
	}
	cfg, deadline := messaging.FabricConfig(c.Resolve(), nil, nil), time.Now().Add(m.Timeout)
	for isFirst := true; ; isFirst = false {
		err := fabric.CheckExternal(ctx, cfg)
		if err == nil {
			return nil
		}
		if !errors.Is(err, fabric.ErrUnreachable) || time.Now().After(deadline) {
			return explainFailure(ctx, fmt.Errorf("this machine cannot use the NATS servers in nats.url:\n%w", err))
		}
		if isFirst {
			m.report("Waiting up to %s for the NATS servers in nats.url:\n%v", textfile.Duration(m.Timeout), err)
		}
		if !ticks.Sleep(ctx, natsRetryInterval) {
			return context.Cause(ctx)
		}
	}
}
