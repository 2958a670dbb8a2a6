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

	"github.com/mholt/acmez/v3"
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
		return nil, err
	}
	if response.StatusCode == http.StatusTooManyRequests || response.StatusCode == http.StatusServiceUnavailable {
		a.retryAfter = a.now().Add(parseRetryAfter(response.Header.Get("Retry-After"), a.now()))
	}
	response.Body = http.MaxBytesReader(nil, response.Body, maxResponseBytes)
	return response, nil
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

// accountKey decodes the stored account key. It generates a key if none is stored.
func accountKey(der []byte) (privateKey, error) {
	parsed, _ := x509.ParsePKCS8PrivateKey(der)
	if signer, ok := parsed.(crypto.Signer); ok {
		return privateKey{signer, der}, nil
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

// obtain orders a certificate with a new key. The "old" certificate may be empty.
func (a *authority) obtain(ctx context.Context, accountKey crypto.Signer, names []string, old certificate, s *solver) (certificate, error) {
	account, err := a.openAccount(ctx, accountKey)
	if err != nil {
		return certificate{}, fmt.Errorf("account: %w", err)
	}
	key, err := generateKey()
	if err != nil {
		return certificate{}, err
	}
	request, err := acmez.NewCSR(key.signer, names)
	if err != nil {
		return certificate{}, err
	}
	order, err := acmez.OrderParametersFromCSR(account, request)
	if err != nil {
		return certificate{}, err
	}
	if covered, _ := old.splitNames(names); len(covered) > 0 && old.Directory == a.config.Directory {
		order.Replaces = old.pair.Leaf // a CA may exempt a replacement from its rate limits
	}
	kind := protocol.ChallengeTypeTLSALPN01
	if a.config.HTTPChallenge {
		kind = protocol.ChallengeTypeHTTP01
	}
	client := acmez.Client{Client: a.client, ChallengeSolvers: map[string]acmez.Solver{kind: s}}
	chains, err := client.ObtainCertificate(ctx, order)
	if problem, ok := errors.AsType[protocol.Problem](err); ok && order.Replaces != nil && !s.used && problem.Status != http.StatusTooManyRequests {
		order.Replaces = nil // the CA may have forgotten the old certificate, or issued it to another account
		chains, err = client.ObtainCertificate(ctx, order)
	}
	if err != nil {
		return certificate{}, err
	}
	return a.acceptChain(chains, key, names)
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
