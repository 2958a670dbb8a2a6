package backup

import (
	"bytes"
	"errors"
	"strings"
	"testing"

	"filippo.io/age"
	"filippo.io/age/armor"
)

func TestEncryption(t *testing.T) {
	must := func(k *Key, err error) *Key {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
		return k
	}
	//lint:ignore SA1019 Existing X25519 keys must keep working.
	identity, err := age.GenerateX25519Identity()
	if err != nil {
		t.Fatal(err)
	}
	public := must(ParseRecipients(identity.Recipient().String()))
	private := must(ParseIdentities("# a comment\n" + identity.String()))
	phrase, wrong := must(ParsePassphrase("correct horse\r\n")), must(ParsePassphrase("wrong"))
	phrase.recipients[0].(*age.ScryptRecipient).SetWorkFactor(1)
	for encrypts, decrypts := range map[*Key]*Key{public: private, phrase: must(ParsePassphrase("correct horse"))} {
		var file bytes.Buffer
		w, err := encrypts.Encrypt(&file)
		if err != nil {
			t.Fatal(err)
		}
		if _, err = w.Write(readGolden(t)); errors.Join(err, w.Close()) != nil {
			t.Fatal("cannot encrypt the backup")
		}
		whole, flipped := file.Bytes(), bytes.Clone(file.Bytes())
		flipped[len(flipped)-1] ^= 1
		var armored bytes.Buffer
		text := armor.NewWriter(&armored)
		if _, err = text.Write(whole); errors.Join(err, text.Close()) != nil {
			t.Fatal("cannot encode the backup as text")
		}
		for i, c := range []struct {
			key  *Key
			file []byte
			want string
		}{
			{decrypts, whole, ""},
			{decrypts, armored.Bytes(), ""},
			{decrypts, bytes.ReplaceAll(armored.Bytes(), []byte("\n"), []byte("\r\n")), ""},
			{decrypts, armored.Bytes()[:armored.Len()-50], "truncated"},
			{nil, armored.Bytes(), "is encrypted"},
			{nil, whole, "is encrypted"},
			{wrong, whole, "another key"},
			{decrypts, readGolden(t), "not encrypted"},
			{decrypts, nil, "truncated"},
			{decrypts, whole[:40], "truncated"},
			{decrypts, whole[:len(whole)-1], "truncated"},
			{decrypts, flipped, "corrupted"},
			{decrypts, append(bytes.Clone(whole), 0), "corrupted"},
		} {
			plain, err := c.key.Decrypt(bytes.NewReader(c.file))
			if err == nil {
				_, err = Verify(plain)
			}
			isExpected := err == nil
			if c.want != "" {
				isExpected = errors.As(err, new(*InvalidError)) && strings.Contains(err.Error(), c.want)
			}
			if !isExpected {
				t.Errorf("case %d: got %v, want %q", i, err, c.want)
			}
		}
	}
	for _, text := range []string{"", " \n", "two\nlines", identity.Recipient().String()} {
		if _, err := ParsePassphrase(text); err == nil {
			t.Errorf("%q was accepted as a passphrase", text)
		}
	}
	if _, err := ParseRecipients(identity.String()); err == nil || strings.Contains(err.Error(), identity.String()) {
		t.Errorf("a private key as a recipient: got %v, want an error that does not quote it", err)
	}
}
