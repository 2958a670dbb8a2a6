package backup

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"strings"

	"filippo.io/age"
	"filippo.io/age/armor"
)

// ageMagic is the start of a file in the age format (https://age-encryption.org/v1).
const ageMagic = "age-encryption.org"

// armorMagic is like ageMagic, but for the text form.
var armorMagic = armor.Header[:len(ageMagic)]

// A Key encrypts or decrypts backups in the age format.
type Key struct {
	recipients []age.Recipient
	identities []age.Identity
}

// ParseRecipients returns a key that encrypts to the public keys in an age recipients file.
func ParseRecipients(text string) (*Key, error) {
	//lint:ignore SA1019 Most existing age keys are X25519 keys. Post-quantum keys are accepted too.
	recipients, err := age.ParseRecipients(strings.NewReader(text))
	if err != nil {
		return nil, fmt.Errorf("%w; expected public keys that start with age1, one per line", err)
	}
	return &Key{recipients: recipients}, nil
}

// ParseIdentities returns a key that decrypts with the private keys in an age identity file.
func ParseIdentities(text string) (*Key, error) {
	identities, err := age.ParseIdentities(strings.NewReader(text))
	if err != nil {
		return nil, fmt.Errorf("%w; expected private keys that start with AGE-SECRET-KEY-, one per line", err)
	}
	return &Key{identities: identities}, nil
}

// ParsePassphrase returns a key that encrypts and decrypts with one line of text.
func ParsePassphrase(text string) (*Key, error) {
	text = strings.TrimRight(text, "\r\n")
	switch {
	case strings.TrimSpace(text) == "" || strings.Contains(text, "\n"):
		return nil, errors.New("expected a passphrase on one line")
	case isRecipient(text):
		return nil, errors.New("expected a passphrase, but found a public key")
	}
	recipient, err := age.NewScryptRecipient(text)
	if err != nil {
		return nil, err
	}
	identity, err := age.NewScryptIdentity(text)
	if err != nil {
		return nil, err
	}
	return &Key{[]age.Recipient{recipient}, []age.Identity{identity}}, nil
}

func isRecipient(text string) bool {
	_, err := ParseRecipients(text)
	return err == nil
}

// Encrypt returns a writer that encrypts to out. The result is complete only after Close.
func (k *Key) Encrypt(out io.Writer) (io.WriteCloser, error) {
	return age.Encrypt(out, k.recipients...)
}

// Decrypt returns the backup in an encrypted file. A nil Key returns the file itself. Decrypt and the
// reader report a wrong key or a damaged file as an *InvalidError.
func (k *Key) Decrypt(file io.Reader) (io.Reader, error) {
	if k == nil {
		return file, nil
	}
	in := bufio.NewReader(file)
	if start, _ := in.Peek(len(magic)); string(start) == magic { // accepting it would let anyone substitute a backup
		return nil, invalid("the backup is not encrypted; run the command without a key")
	}
	plain, err := age.Decrypt(withoutArmor(in), k.identities...)
	if err != nil {
		return nil, explainDecryption(err)
	}
	return decrypted{plain}, nil
}

// withoutArmor decodes the text form that "age --armor" writes. It returns any other file unchanged.
func withoutArmor(in *bufio.Reader) io.Reader {
	const maxIndent = 1024 // the leading whitespace that package armor accepts
	start, _ := in.Peek(maxIndent + len(armor.Header))
	if bytes.HasPrefix(bytes.TrimSpace(start), []byte(armor.Header)) {
		return armor.NewReader(in)
	}
	return in
}

type decrypted struct{ plain io.Reader }

func (d decrypted) Read(p []byte) (int, error) {
	n, err := d.plain.Read(p)
	return n, explainDecryption(err)
}

func explainDecryption(err error) error {
	switch {
	case err == nil, err == io.EOF, errors.As(err, new(*fs.PathError)):
		return err
	case errors.As(err, new(*age.NoIdentityMatchError)):
		return invalid("the backup was encrypted with another key or passphrase")
	}
	return invalid("the file is truncated, corrupted or not an encrypted backup: %.200s", err.Error())
}
