package textfile

import (
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"strings"
)

// KeyPair is like tls.LoadX509KeyPair, but reads the files with Read. Its errors name the files,
// and never contain a part of the key.
func KeyPair(certFile, keyFile string) (tls.Certificate, error) {
	pair, _, err := readPair(certFile, keyFile)
	return pair, err
}

// readPair returns the key pair and the text of the certificate file.
func readPair(certFile, keyFile string) (tls.Certificate, string, error) {
	cert, err := Read(certFile)
	if err != nil {
		return tls.Certificate{}, "", err
	}
	key, err := Read(keyFile)
	if err != nil {
		return tls.Certificate{}, "", keyError{err}
	}
	pair, err := tls.X509KeyPair([]byte(cert), []byte(key))
	if err != nil {
		return pair, "", fmt.Errorf("%s with the key %s: %w", Name(certFile), Name(keyFile), err)
	}
	return pair, cert, nil
}

// IsKeyError reports whether an error of KeyPair means that the key file cannot be read.
func IsKeyError(err error) bool {
	_, ok := errors.AsType[keyError](err)
	return ok
}

type keyError struct{ error }

func (e keyError) Unwrap() error { return e.error }

// AddAuthorities adds the CA certificates in a PEM file to each of the given certificate
// pools.
func AddAuthorities(file string, pools ...*x509.CertPool) error {
	text, err := Read(file)
	if err != nil {
		return err
	}
	for _, pool := range pools {
		if !pool.AppendCertsFromPEM([]byte(text)) {
			return fmt.Errorf("%s does not contain a PEM certificate", Name(file))
		}
	}
	return nil
}

// PrivateKeyBlock returns the first private key in PEM text.
func PrivateKeyBlock(text string) (*pem.Block, error) {
	for _, block := range decodeBlocks(text) {
		if strings.HasSuffix(block.Type, "PRIVATE KEY") {
			return block, nil
		}
	}
	return nil, errors.New("no PEM private key found")
}

func decodeBlocks(text string) (all []*pem.Block) {
	for block, rest := pem.Decode([]byte(text)); block != nil; block, rest = pem.Decode(rest) {
		all = append(all, block)
	}
	return all
}
