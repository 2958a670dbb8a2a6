package textfile_test

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"os"
	"strings"
	"testing"

	"hawser/proto/textfile"
)

func encodeBlock(kind string, der []byte) string {
	return string(pem.EncodeToMemory(&pem.Block{Type: kind, Bytes: der}))
}

func decodeBlock(text string) string {
	block, _ := pem.Decode([]byte(text))
	return string(block.Bytes)
}

// newPair returns a self-signed certificate and its key.
func newPair(t *testing.T, name string, isCA bool) (cert, key string) {
	t.Helper()
	public, private, _ := ed25519.GenerateKey(nil) // the default source of randomness cannot fail
	template := &x509.Certificate{Subject: pkix.Name{CommonName: name}, IsCA: isCA, BasicConstraintsValid: true}
	certDER, err := x509.CreateCertificate(rand.Reader, template, template, public, private)
	if err != nil {
		t.Fatal(err)
	}
	keyDER, err := x509.MarshalPKCS8PrivateKey(private)
	if err != nil {
		t.Fatal(err)
	}
	return encodeBlock("CERTIFICATE", certDER), encodeBlock("PRIVATE KEY", keyDER)
}

func writePair(t *testing.T, cert, key string) {
	t.Helper()
	for name, text := range map[string]string{"site.crt": cert, "site.key": key} {
		if err := os.WriteFile(name, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
}

func TestUnusablePairNamesTheFile(t *testing.T) {
	t.Chdir(t.TempDir())
	cert, key := newPair(t, "site", false)
	ca, otherKey := newPair(t, "root", true)
	const both = "site.crt with the key site.key: tls: "
	for name, c := range map[string]struct {
		cert, key, want string
		isKeyError      bool
	}{
		"CA first":        {ca + cert, key, both + "private key does not match", false},
		"old key":         {cert, otherKey, both + "private key does not match", false},
		"swapped":         {key, cert, both + "failed to find certificate PEM data", false},
		"encrypted":       {cert, encodeBlock("ENCRYPTED PRIVATE KEY", []byte("x")), both + "failed to parse", false},
		"empty":           {cert, "\n", both + "failed to find any PEM data in key input", false},
		"no BEGIN line":   {cert, strings.Split(key, "\n")[1], both + "failed to find any PEM data", false},
		"DER certificate": {decodeBlock(cert), key, "site.crt ", false},
		"DER key":         {cert, decodeBlock(key), "site.key ", true},
	} {
		writePair(t, c.cert, c.key)
		_, err := textfile.KeyPair("site.crt", "site.key")
		if err == nil || !strings.HasPrefix(err.Error(), c.want) || textfile.IsKeyError(err) != c.isKeyError {
			t.Errorf("%s: got %v, want %q and IsKeyError %v", name, err, c.want, c.isKeyError)
		}
	}
}

func TestJoinedFilesKeepEveryCertificate(t *testing.T) {
	t.Chdir(t.TempDir())
	cert, key := newPair(t, "site", false)
	ca, _ := newPair(t, "root", true)
	for _, joint := range []string{"", " ", "\ufeff", "\r\n\ufeff"} {
		chain := cert + strings.TrimSpace(ca) + joint + ca
		writePair(t, chain, key)
		for _, path := range []string{"site.crt", chain} {
			if pair, err := textfile.KeyPair(path, "site.key"); err != nil || len(pair.Certificate) != 3 {
				t.Errorf("%s joined by %q: got %d certificates and %v, want 3",
					textfile.Name(path), joint, len(pair.Certificate), err)
			}
		}
	}
}
