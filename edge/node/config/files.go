package config

import (
	"crypto/x509"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"reflect"
	"runtime"
	"slices"
	"strings"
	"time"

	"hawser/cluster/settings"
	"hawser/proto/textfile"
)

// readsFile reports whether the key's value is the path of a file that the node reads. It
// returns false for the _file key of a secret, because the loader has already read that
// file.
func (k Key) readsFile() bool {
	return strings.HasSuffix(k.Path, fileSuffix) && !k.file && k.Path != "admin.audit_file"
}

// find resolves a relative path. It looks in the working directory first, and then in the
// directory of the configuration file.
func (l *loader) find(path string) (found string, err error) {
	if textfile.IsPEM(path) {
		return path, nil
	}
	if l.isDocument {
		return l.findBesideFile(path)
	}
	defer func() {
		if found != "" {
			l.found[l.applying] = append(l.found[l.applying], found)
		}
	}()
	_, err = os.Stat(path)
	if path == "" || filepath.IsAbs(path) || !errors.Is(err, fs.ErrNotExist) {
		return path, nil
	}
	here, _ := os.Getwd() // used only in error messages
	if l.file == "" {
		return path, fmt.Errorf("%s: no such file in the working directory (%s)", path, here)
	}
	beside := filepath.Join(filepath.Dir(l.file), path)
	if _, err := os.Stat(beside); err == nil {
		return beside, nil
	}
	if dir := absolutePath(filepath.Dir(l.file)); dir != here {
		return path, fmt.Errorf("%s: no such file in the working directory (%s) or the configuration directory (%s)", path, here, dir)
	}
	return path, fmt.Errorf("%s: no such file in the configuration directory (%s)", path, here)
}

// findBesideFile resolves a path for "hawser config apply". The working directory of that command
// may hold the secrets of another cluster under the same names, so it is never used.
func (l *loader) findBesideFile(path string) (string, error) {
	if path == "" || filepath.IsAbs(path) {
		return path, nil
	}
	beside := filepath.Join(filepath.Dir(l.file), path)
	switch _, err := os.Stat(beside); {
	case !errors.Is(err, fs.ErrNotExist):
		return beside, nil
	case settings.IsFileName(path): // the cluster may have the file
		return path, nil
	}
	return path, fmt.Errorf("%s: no such file in the configuration directory (%s)", path, absolutePath(filepath.Dir(l.file)))
}

func absolutePath(path string) string {
	whole, _ := filepath.Abs(path)
	return whole
}

// findFiles resolves the relative file paths in a setting.
func (l *loader) findFiles(s setting, field reflect.Value) {
	switch {
	case s.key.Path == "auth.public_keys":
		entries := field.Interface().([]string)
		for i, entry := range entries {
			_, path := cutKeyID(entry)
			found, err := l.find(path)
			if err != nil {
				l.missing = append(l.missing, problem{s.origin, fmt.Errorf("%s: %w", s.key.Path, err)})
			}
			entries[i] = strings.TrimSuffix(entry, path) + found
		}
	case s.key.Path == "webhooks":
		for i := range field.Len() {
			l.findIn(s, field.Index(i).FieldByName("SecretsFile"))
		}
	case protocolItem(field.Type()) != nil:
		for i := range field.Len() {
			for j, key := range keysOf(field.Type().Elem()) {
				if strings.HasSuffix(key, fileSuffix) {
					l.findIn(s, field.Index(i).Field(j))
				}
			}
		}
	case s.key.Path == "routes":
		for i := range field.Len() {
			l.findIn(s, field.Index(i).FieldByName("DescriptorFile"))
			l.findIn(s, field.Index(i).FieldByName("TokenFile"))
		}
	case s.key.Path == "filters":
		for i := range field.Len() {
			l.findIn(s, field.Index(i).FieldByName("File"))
			l.findIn(s, field.Index(i).FieldByName("SettingsFile"))
		}
	case s.key.readsFile():
		l.findIn(s, field)
	}
}

// findIn resolves the relative file path in a field.
func (l *loader) findIn(s setting, field reflect.Value) {
	found, err := l.find(field.String())
	if err != nil {
		l.missing = append(l.missing, problem{s.origin, fmt.Errorf("%s: %w", s.key.Path, err)})
	}
	field.SetString(found)
}

// readSecret reads a secret from a file and trims surrounding white space.
func (l *loader) readSecret(key, path string) (string, error) {
	path, err := l.find(path)
	if err != nil {
		return "", err
	}
	text, err := textfile.Read(path)
	if err != nil {
		return "", err
	}
	secret := strings.TrimSpace(text)
	if secret == "" {
		return "", fmt.Errorf("%s is empty", path)
	}
	if isWorldReadable(path) {
		// The mode alone would lock out a node that runs as another user than the file's owner.
		l.warn(fmt.Sprintf("%s: %s is readable by all users; "+
			"first make the node's user its owner, and then restrict it with chmod 600", key, path))
	}
	return secret, nil
}

// isWorldReadable reports whether all users can read the file. It ignores Docker secrets,
// which are in /run/secrets, and Kubernetes secrets, which are symbolic links. These files
// are world-readable, but they are visible only inside a single-user container.
func isWorldReadable(path string) bool {
	info, err := os.Lstat(path)
	return err == nil && info.Mode().IsRegular() && info.Mode().Perm()&0o004 != 0 &&
		runtime.GOOS != "windows" && !strings.HasPrefix(absolutePath(path), "/run/secrets/")
}

// KeyPairError prefixes an error of textfile.KeyPair with the setting of the section that is at fault.
func KeyPairError(section string, err error) error {
	if textfile.IsKeyError(err) {
		return fmt.Errorf("%s.tls_key_file: %w", section, err)
	}
	return fmt.Errorf("%s.tls_cert_file: %w", section, err)
}

// ServerCertificate names the files of a certificate that a port presents to clients.
type ServerCertificate struct{ Setting, CertFile, KeyFile string }

// ServerCertificates lists the configured server certificates. It omits the node's own certificate, which
// the admin port may share.
func (c Config) ServerCertificates() []ServerCertificate {
	all := []ServerCertificate{
		{"edge.tls_cert_file", c.Edge.TLSCertFile, c.Edge.TLSKeyFile},
		{"admin.tls_cert_file", c.Admin.TLSCertFile, c.Admin.TLSKeyFile},
		{"applications.tls_cert_file", c.Applications.TLSCertFile, c.Applications.TLSKeyFile},
	}
	if c.NATS.URL == "" { // for an external server, the file has a client certificate
		all = append(all, ServerCertificate{"nats.tls_cert_file", c.NATS.TLSCertFile, c.NATS.TLSKeyFile})
	}
	return slices.DeleteFunc(all, func(s ServerCertificate) bool {
		return s.CertFile == "" || s.CertFile == c.Cluster.TLSCertFile
	})
}

// Warnings names the mistake for which clients would reject the certificate. It ignores unreadable
// files, which CheckFiles reports.
func (s ServerCertificate) Warnings() []string {
	if pair, err := textfile.ReadServerPair(s.CertFile, s.KeyFile); err == nil {
		if mistake := pair.Check(time.Now()); mistake != nil {
			return []string{s.Setting + " " + mistake.Error()}
		}
	}
	return nil
}

// CheckFiles reads the files that c refers to. If a file is unusable, the error identifies
// its configuration key.
func (c Config) CheckFiles() error {
	if _, err := c.Verifier(); err != nil {
		return err
	}
	for _, pair := range []struct{ section, cert, key string }{
		{"edge", c.Edge.TLSCertFile, c.Edge.TLSKeyFile},
		{"admin", c.Admin.TLSCertFile, c.Admin.TLSKeyFile},
		{"cluster", c.Cluster.TLSCertFile, c.Cluster.TLSKeyFile},
		{"nats", c.NATS.TLSCertFile, c.NATS.TLSKeyFile},
		{"applications", c.Applications.TLSCertFile, c.Applications.TLSKeyFile},
	} {
		if pair.cert == "" {
			continue
		}
		if _, err := textfile.KeyPair(pair.cert, pair.key); err != nil {
			return KeyPairError(pair.section, err)
		}
	}
	for key, file := range map[string]string{"cluster.tls_ca_file": c.Cluster.TLSCAFile, "admin.tls_client_ca_file": c.Admin.TLSClientCAFile, "nats.tls_ca_file": c.NATS.TLSCAFile} {
		if file == "" {
			continue
		}
		if err := textfile.AddAuthorities(file, x509.NewCertPool()); err != nil {
			return fmt.Errorf("%s: %w", key, err)
		}
	}
	if _, err := c.ACMEClient(); err != nil {
		return err
	}
	if _, err := c.Applications.ReadKeys(); err != nil {
		return err
	}
	if err := c.Outbox.checkURL(); err != nil {
		return err
	}
	if err := c.checkFilterFiles(); err != nil {
		return err
	}
	if _, err := c.Receivers(); err != nil {
		return err
	}
	for _, p := range c.Protocols() {
		if err := p.CheckFiles(); err != nil {
			return err
		}
	}
	if _, err := c.RouteTable(); err != nil {
		return err
	}
	if c.NATS.CredentialsFile == "" {
		return nil
	}
	if _, err := textfile.Read(c.NATS.CredentialsFile); err != nil {
		return fmt.Errorf("nats.credentials_file: %w", err)
	}
	return nil
}
