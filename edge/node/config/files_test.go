package config

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"unicode/utf16"

	"hawser/edge/auth"
)

func utf16le(text string) string {
	raw := []byte{0xff, 0xfe}
	for _, unit := range utf16.Encode([]rune(text)) {
		raw = append(raw, byte(unit), byte(unit>>8))
	}
	return string(raw)
}

// TestFilesAsPeopleSaveThem verifies that secrets, keys and configuration files may have a
// byte order mark, UTF-16 encoding or Windows line endings.
func TestFilesAsPeopleSaveThem(t *testing.T) {
	pair, err := auth.GenerateKey(auth.ES256)
	if err != nil {
		t.Fatal(err)
	}
	windows := func(text string) string { return strings.ReplaceAll(text, "\n", "\r\n") }
	for name, save := range map[string]func(string) string{
		"mark":         func(text string) string { return "\ufeff" + text },
		"UTF-16":       func(text string) string { return utf16le(windows(text)) },
		"CRLF":         windows,
		"spaces after": func(text string) string { return text + " \n\n" },
	} {
		t.Run(name, func(t *testing.T) {
			dir := t.TempDir()
			for file, text := range map[string]string{
				"secret": goodSecret + "\n", "key.pem": pair.Public,
				"hawser.yml": "auth:\n  hmac_secret_file: secret\n  public_keys: [k=key.pem]\n",
			} {
				if err := os.WriteFile(filepath.Join(dir, file), []byte(save(text)), 0o600); err != nil {
					t.Fatal(err)
				}
			}
			c, err := Load(Sources{Base: Default(), File: filepath.Join(dir, "hawser.yml")})
			if err != nil {
				t.Fatal(err)
			}
			if c.Auth.HMACSecret != goodSecret {
				t.Errorf("secret: got %q, want %q", c.Auth.HMACSecret.Reveal(), goodSecret)
			}
			if err := c.CheckFiles(); err != nil {
				t.Error(err)
			}
		})
	}
	file := writeFile(t, "secret", strings.ReplaceAll(goodSecret, "", "\x00"))
	_, err = Load(Sources{Base: Default(), Flags: map[string]string{"auth.hmac_secret_file": file}})
	if err == nil || !strings.Contains(err.Error(), "contains NUL bytes") {
		t.Errorf("UTF-16 without a mark: got %v", err)
	}
}

// TestRelativeFiles verifies that a relative path is looked up in the working directory and
// then in the configuration directory. If the file is missing, the error names both
// directories.
func TestRelativeFiles(t *testing.T) {
	etc, here := t.TempDir(), t.TempDir()
	t.Chdir(here)
	write := func(path, text string) {
		t.Helper()
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	file := filepath.Join(etc, "hawser.yml")
	write(file, "auth: {hmac_secret_file: secret}\nedge: {tls_cert_file: c.pem, tls_key_file: k.pem}\n")
	_, err := Load(Sources{Base: Default(), File: file})
	for _, want := range []string{"hawser.yml:1: auth.hmac_secret_file: secret: no such file in the working directory (" + here + ") or the configuration directory (" + etc + ")",
		"hawser.yml:2: edge.tls_cert_file: c.pem: no such file in "} {
		if !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("got %v, want %s", err, want)
		}
	}
	write(filepath.Join(etc, "secret"), goodSecret)
	write(filepath.Join(etc, "c.pem"), "")
	write("k.pem", "")
	c, err := Load(Sources{Base: Default(), File: file})
	if err != nil || c.Auth.HMACSecret != goodSecret || c.Edge.TLSCertFile != filepath.Join(etc, "c.pem") || c.Edge.TLSKeyFile != "k.pem" {
		t.Errorf("beside the configuration: got %s, %s, %v", c.Edge.TLSCertFile, c.Edge.TLSKeyFile, err)
	}
	write("secret", otherSecret)
	if c, err = Load(Sources{Base: Default(), File: file}); err != nil || c.Auth.HMACSecret != otherSecret {
		t.Errorf("in the working directory too: got %v, %v, want that one", c.Auth.HMACSecret.Reveal(), err)
	}
}

// TestOpenSecret verifies the warning about a world-readable secret file, which "keygen >
// secret" typically creates.
func TestOpenSecret(t *testing.T) {
	file := writeFile(t, "secret", goodSecret)
	const advice = " is readable by all users; first make the node's user its owner, and then restrict it with chmod 600"
	for mode, want := range map[os.FileMode]int{0o600: 0, 0o640: 0, 0o644: 1} {
		if err := os.Chmod(file, mode); err != nil {
			t.Fatal(err)
		}
		var notes []string
		_, err := Load(Sources{Base: Default(), Flags: map[string]string{"auth.hmac_secret_file": file}, Warn: func(note string) { notes = append(notes, note) }})
		if err != nil || len(notes) != want || want > 0 && !strings.Contains(notes[0], "auth.hmac_secret_file: "+file+advice) {
			t.Errorf("%v: got %q, %v, want %d notes", mode, notes, err, want)
		}
	}
}
