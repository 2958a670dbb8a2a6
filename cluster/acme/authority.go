package acme

import (
	"context"
	"crypto"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"time"

	protocol "github.com/mholt/acmez/v3/acme"
)

const (
	requestTimeout   = 30 * time.Second
	maxResponseBytes = 1 << 20
	maxRetryAfter    = 7 * 24 * time.Hour // the longest rate limit period of Let's Encrypt
)

// authority is a client of the CA for a single operation. It is not safe for concurrent use.
type authority struct {
	config     Config
	now        func() time.Time
	client     *protocol.Client
	transport  *http.Transport
	retryAfter time.Time // set if the CA has asked the client to stop sending requests

	// The last response.
	status int           // 0 if the request has failed or none has been sent
	delay  time.Duration // from the Retry-After header
}

func newAuthority(c Config, now func() time.Time) *authority {
	a := &authority{config: c, now: now, transport: &http.Transport{Proxy: http.ProxyFromEnvironment, TLSClientConfig: &tls.Config{RootCAs: c.Roots}}}
	a.client = &protocol.Client{Directory: c.Directory, UserAgent: "hawser", HTTPClient: &http.Client{Transport: a, Timeout: requestTimeout}}
	return a
}

func (a *authority) close() { a.transport.CloseIdleConnections() }

// RoundTrip implements http.RoundTripper. It records the Retry-After header of an error
// response, which the ACME library does not expose, and then blocks the library's own retries.
func (a *authority) RoundTrip(r *http.Request) (*http.Response, error) {
	if a.now().Before(a.retryAfter) {
		if r.Body != nil {
			r.Body.Close()
		}
		return nil, errors.New("the CA is unavailable or has applied a rate limit")
	}
	response, err := a.transport.RoundTrip(r)
	if err != nil {
		a.status = 0
		return nil, err
	}
	a.status, a.delay = response.StatusCode, parseRetryAfter(response.Header.Get("Retry-After"), a.now())
	if a.isRateLimited() || a.status == http.StatusServiceUnavailable {
		a.retryAfter = a.now().Add(a.delay)
	}
	response.Body = http.MaxBytesReader(nil, response.Body, maxResponseBytes)
	return response, nil
}

func (a *authority) isRateLimited() bool { return a.status == http.StatusTooManyRequests }

// isUnavailable reports whether the last request has failed for a reason that may pass.
func (a *authority) isUnavailable() bool {
	return a.status == 0 || a.isRateLimited() || a.status >= http.StatusInternalServerError
}

// parseRetryAfter returns the delay in a Retry-After header, or 0 if the header is invalid.
func parseRetryAfter(header string, now time.Time) time.Duration {
	if seconds, err := strconv.ParseUint(header, 10, 32); err == nil {
		return min(time.Duration(seconds)*time.Second, maxRetryAfter)
	}
	if at, err := http.ParseTime(header); err == nil {
		return min(max(at.Sub(now), 0), maxRetryAfter)
	}
	return 0
}

// privateKey is a key together with its PKCS #8 encoding.
type privateKey struct {
	signer crypto.Signer
	der    []byte
}

func generateKey() (privateKey, error) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return privateKey{}, err
	}
	der, err := x509.MarshalPKCS8PrivateKey(key)
	return privateKey{key, der}, err
}

func parseKey(der []byte) (privateKey, error) {
	parsed, _ := x509.ParsePKCS8PrivateKey(der)
	if signer, ok := parsed.(crypto.Signer); ok {
		return privateKey{signer, der}, nil
	}
	return privateKey{}, errors.New("the stored key is invalid")
}

// accountKey decodes the stored account key. It generates a key if none is stored.
func accountKey(der []byte) (privateKey, error) {
	if key, err := parseKey(der); err == nil {
		return key, nil
	}
	return generateKey()
}

// openAccount returns the account that belongs to the key, and registers it if necessary.
func (a *authority) openAccount(ctx context.Context, key crypto.Signer) (protocol.Account, error) {
	var contact []string
	if a.config.Email != "" {
		contact = []string{"mailto:" + a.config.Email}
	}
	account, err := a.client.GetAccount(ctx, protocol.Account{PrivateKey: key})
	if err == nil && contact != nil && !slices.Equal(account.Contact, contact) {
		// A CA that does not store the new address must not prevent the renewal.
		_, _ = a.client.UpdateAccount(ctx, protocol.Account{PrivateKey: key, Location: account.Location, Contact: contact})
	}
	if problem, ok := errors.AsType[protocol.Problem](err); !ok || problem.Type != protocol.ProblemTypeAccountDoesNotExist {
		return account, err
	}
	account = protocol.Account{PrivateKey: key, Contact: contact, TermsOfServiceAgreed: true}
	if a.config.EABKeyID != "" {
		if err := account.SetExternalAccountBinding(ctx, a.client, protocol.EAB{KeyID: a.config.EABKeyID, MACKey: a.config.EABKey}); err != nil {
			return account, err
		}
	}
	return a.client.NewAccount(ctx, account)
}

// acceptChain checks that the CA's default chain matches the key and the names. It schedules
// the renewal for the time when a third of the lifetime is left.
func (a *authority) acceptChain(chains []protocol.Certificate, key privateKey, names []string) (certificate, error) {
	if len(chains) == 0 {
		return certificate{}, errors.New("the CA did not return a certificate")
	}
	c := certificate{Directory: a.config.Directory, ObtainedAt: a.now(), ChainPEM: string(chains[0].ChainPEM),
		KeyPEM: string(pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: key.der}))}
	if err := c.parse(); err != nil {
		return certificate{}, fmt.Errorf("the CA returned an unusable certificate: %w", err)
	}
	if _, missing := c.splitNames(names); len(missing) > 0 {
		return certificate{}, fmt.Errorf("the CA returned a certificate without the name %s", missing[0])
	}
	c.RenewAt = c.pair.Leaf.NotAfter.Add(-c.lifetime() / 3)
	return c, nil
}

// renewalTime returns a time in the CA's suggested renewal window, and how long to wait before
// asking again. The time is early enough to leave a sixth of the lifetime for retries.
func (a *authority) renewalTime(ctx context.Context, c certificate) (renewAt time.Time, wait time.Duration, err error) {
	info, err := a.client.GetRenewalInfo(ctx, c.pair.Leaf)
	if err != nil {
		return renewAt, 0, err
	}
	renewAt, wait = c.RenewAt, renewalCheckInterval
	if renewAt.Before(info.SuggestedWindow.Start) || renewAt.After(info.SuggestedWindow.End) {
		renewAt = info.SelectedTime
	}
	if limit := c.pair.Leaf.NotAfter.Add(-c.lifetime() / 6); renewAt.After(limit) {
		renewAt = limit
	}
	if info.RetryAfter != nil {
		wait = min(max(time.Until(*info.RetryAfter), time.Minute), 24*time.Hour)
	}
	return renewAt, wait, nil
}
