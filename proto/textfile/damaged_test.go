package textfile_test

import (
	"bytes"
	"encoding/base64"
	"encoding/pem"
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

func TestPEMThatLostItsBackslashes(t *testing.T) {
	for size := 1; size < 200; size++ {
		der := append([]byte{0x30}, bytes.Repeat([]byte{0x9e, 0x79, 0xe7}, 70)[:size]...) // the encoding has many letters n
		text, err := textfile.Read(strings.ReplaceAll(string(pem.EncodeToMemory(&pem.Block{Type: "PUBLIC KEY", Bytes: der})), "\n", "n"))
		if block, _ := pem.Decode([]byte(text)); err != nil || block == nil || !bytes.Equal(block.Bytes, der) {
			t.Errorf("%d bytes: got %q, %v", len(der), text, err)
		}
	}
}
