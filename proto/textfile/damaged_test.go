package textfile_test

import (
	"encoding/base64"
	"strings"
	"testing"

	"hawser/proto/textfile"
)

func TestDamagedKeyIsNotPrinted(t *testing.T) {
	body := "MIGHAgEAMBMG" + strings.Repeat("Ab/+", 30)
	key := "-----BEGIN PRIVATE KEY-----\n" + body + "\n-----END PRIVATE KEY-----\n"
	for _, text := range []string{key[1:], body, base64.StdEncoding.EncodeToString([]byte(key))} {
		_, err := textfile.KeyPair(text, text)
		if err == nil || strings.Contains(err.Error()+textfile.Name(text), text[40:60]) {
			t.Errorf("got the error %v and the name %q, want a refusal that hides the key", err, textfile.Name(text))
		}
	}
	for _, path := range []string{"MAIN/key", "/etc/" + strings.Repeat("long/", 20) + "key", "MA" + strings.Repeat("long/", 20) + "key.pem"} {
		if textfile.IsPEM(path) {
			t.Errorf("the path %s was taken for a key", path)
		}
	}
}

func TestLineBreaksOfPEMText(t *testing.T) {
	cert, key := newPair(t, "site", false)
	for lineBreak, isValid := range map[string]bool{"\r\n": true, `\n`: true, " ": true, "n": false} {
		_, err := textfile.KeyPair(strings.ReplaceAll(cert, "\n", lineBreak), strings.ReplaceAll(key, "\n", lineBreak))
		if (err == nil) != isValid {
			t.Errorf("%q: got the error %v, want success: %v", lineBreak, err, isValid)
		}
	}
}
