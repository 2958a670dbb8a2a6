package acme

import (
	"context"
	"crypto/aes"
	"crypto/cipher"
	"crypto/hkdf"
	"crypto/rand"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"hawser/cluster/nodecall"
)

const (
	exchangeTimeout = 5 * time.Second
	// maxExchanges limits the number of nodes that the leader contacts at once.
	maxExchanges = 32
	// unreachableWait is how long the leader delays an order for a node that does not respond.
	// That node may have a newer certificate, or may receive the challenge.
	unreachableWait = 30 * time.Second
)

// message is both the request and the response of an exchange.
type message struct {
	From  string `json:"from"`
	Needs needs  `json:"needs"`
	State state  `json:"state"`
}

// needs describes the certificate that one node is configured to use.
type needs struct {
	Names     []string `json:"names"`
	Directory string   `json:"directory"`
	// Retry is the start time of an order that the node wants repeated; see Keeper.SetConfig.
	Retry time.Time `json:"retry"`
}

var errSecret = errors.New("cannot decrypt the ACME state of another node; set the same auth.resume_secret on all nodes")

// newSealing derives the cipher for exchanges. Because the secret has other uses, the
// derivation includes a purpose label. That label must never change.
func newSealing(secret string) (cipher.AEAD, error) {
	if secret == "" {
		secret = rand.Text() // no other process can derive this key
	}
	key, err := hkdf.Key(sha256.New, []byte(secret), nil, "hawser ACME state 1", 32)
	if err != nil {
		return nil, err
	}
	block, err := aes.NewCipher(key)
	if err != nil {
		return nil, err
	}
	return cipher.NewGCMWithRandomNonce(block)
}

// Exchange handles an exchange that another node has started, and returns the response. A
// replayed request cannot restore an earlier state, because only newer versions are accepted.
func (k *Keeper) Exchange(request []byte) ([]byte, error) {
	other, err := k.openMessage(request)
	if err == nil {
		err = k.state.Merge(other)
	}
	if err != nil {
		return nil, err
	}
	return k.sealMessage()
}

func (k *Keeper) sealMessage() ([]byte, error) {
	k.mu.Lock()
	own := needs{k.config.Names, k.config.Directory, k.retry}
	k.mu.Unlock()
	plain, err := json.Marshal(message{From: k.deps.Self, Needs: own, State: *k.state.Load()})
	if err != nil {
		return nil, err
	}
	return k.currentSealing().Seal(nil, nil, plain, nil), nil
}

// openMessage records the needs of the node that sent a message, and returns that node's state.
func (k *Keeper) openMessage(sealed []byte) (*state, error) {
	plain, err := k.currentSealing().Open(nil, nil, sealed, nil)
	if err != nil {
		return nil, errSecret
	}
	var m message
	if err := json.Unmarshal(plain, &m); err != nil {
		return nil, err
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	k.peers[m.From] = m.Needs
	return &m.State, nil
}

// merge is like mergeStates, but logs a new certificate.
func (k *Keeper) merge(own, other *state) (*state, error) {
	merged, err := mergeStates(own, other)
	if err == nil && merged.Certificate.ChainPEM != own.Certificate.ChainPEM {
		k.logCertificate("received the ACME certificate from another node", merged.Certificate)
	}
	return merged, err
}

// exchangeWith exchanges the state with one node.
func (k *Keeper) exchangeWith(ctx context.Context, node string) error {
	ctx, cancel := context.WithTimeout(ctx, exchangeTimeout)
	defer cancel()
	sealed, err := k.sealMessage()
	if err == nil {
		_, err = k.state.Exchange(ctx, node, sealed)
	}
	if err != nil {
		return fmt.Errorf("cannot exchange the certificate with node %s: %w", node, err)
	}
	return nil
}

// exchangeWithAll exchanges the state with all other running nodes, and reports whether they
// all responded. A node that was missed catches up in its next exchange with the leader.
func (k *Keeper) exchangeWithAll(ctx context.Context) bool {
	others := slices.DeleteFunc(slices.Clone(k.deps.Nodes()), func(node string) bool { return node == k.deps.Self })
	_, failures := nodecall.All(others, maxExchanges, func(node string) (struct{}, error) { return struct{}{}, k.exchangeWith(ctx, node) })
	for _, err := range failures {
		k.deps.Log.Debug("cannot share the ACME state with every node", "err", err)
	}
	return len(failures) == 0
}

// follow exchanges the state with the leader if an exchange is due.
func (k *Keeper) follow(ctx context.Context, leader string) {
	k.mu.Lock()
	due := !k.now().Before(k.exchangeAt) || !k.started.Load()
	if due {
		k.exchangeAt = k.now().Add(exchangeInterval)
	}
	k.mu.Unlock()
	if !due {
		return
	}
	err := k.exchangeWith(ctx, leader)
	if err == nil {
		k.started.Store(true)
	}
	if k.shouldWait(err == nil) {
		return
	}
	k.mu.Lock()
	k.exchangeErr = err
	k.mu.Unlock()
}

// shouldWait records whether the other nodes were reached. It reports whether they have been
// unreachable for less than unreachableWait, which is expected during a restart.
func (k *Keeper) shouldWait(reached bool) bool {
	if reached {
		k.failingSince = time.Time{}
		return false
	}
	if k.failingSince.IsZero() {
		k.failingSince = k.now()
	}
	return k.now().Sub(k.failingSince) < unreachableWait
}

// clusterNames returns the sorted names of all running nodes. It returns an error if the
// nodes' settings do not allow an order. Only the leader knows the needs of all nodes.
func (k *Keeper) clusterNames() ([]string, error) {
	running := k.deps.Nodes()
	k.mu.Lock()
	defer k.mu.Unlock()
	maps.DeleteFunc(k.peers, func(node string, _ needs) bool { return !slices.Contains(running, node) })
	names := slices.Clone(k.config.Names)
	for _, node := range slices.Sorted(maps.Keys(k.peers)) {
		// During a rolling change of the CA, each new leader would otherwise replace the
		// certificate with one from its own CA.
		if k.peers[node].Directory != k.config.Directory {
			return nil, fmt.Errorf("no certificate can be ordered, because nodes %s and %s have different values of acme.directory", k.deps.Self, node)
		}
		names = append(names, k.peers[node].Names...)
	}
	slices.Sort(names)
	if names = slices.Compact(names); len(names) > MaxNames {
		return nil, fmt.Errorf("no certificate can be ordered, because the nodes need %d names and the limit is %d", len(names), MaxNames)
	}
	return names, nil
}
