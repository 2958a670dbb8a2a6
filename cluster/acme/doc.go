// Package acme obtains and renews the certificate of the client port from a certificate
// authority (CA) with the ACME protocol (RFC 8555). All nodes of a cluster share one account
// and one certificate.
//
// # Terms
//
//   - State: the account key, the certificate, the pending challenges and the outcome of the
//     last order. Every node has a copy in memory and on disk.
//   - Exchange: a request on the peer port in which two nodes send each other their state
//     and the names that they need. Both nodes keep the newer state.
//   - Order: the CA's record of a request for a certificate. Only the Raft leader starts an order.
//   - Attempt: the leader's work on an order, which lasts at most orderTimeout. If the CA is slow
//     or unavailable, or the leader stops, the next attempt continues the same order.
//   - Challenge: the CA's check that the cluster controls a name. The type is TLS-ALPN-01
//     (RFC 8737) on the client port, or HTTP-01 if Config.HTTPChallenge is set.
//
// # Sharing
//
// Each node exchanges its state with the leader periodically. The leader also exchanges its
// state with every running node before an order, before it asks the CA to validate a
// challenge, and after an order. A new leader therefore finds an existing certificate, and
// any node can respond to a challenge.
//
// The state never passes through NATS or the Raft log. Exchanges are encrypted and
// authenticated with a key derived from auth.resume_secret, because a peer port on a loopback
// address may be used without TLS.
//
// Each region has its own account and certificate. Linked regions that have the same secret
// respond to each other's challenges for the names that both use; see regions.go.
//
// # Rate limits
//
// The leader records an attempt in the state before it contacts the CA. No node starts another
// attempt until that one has ended or orderTimeout has passed. The backoff after a failure and the
// CA's rate limits, each of which applies to one set of names, are also part of the state, so
// restarts and leader changes do not cause additional orders. A reload ends the backoff, but a token
// bucket in the state keeps the failed validations within the limit of Let's Encrypt. The rules are
// in plan.go.
//
// # Concurrency
//
// Keeper.Run runs on the caller's goroutine. It starts goroutines only to contact several
// nodes at once, and waits for them. The other methods may be called from any goroutine.
package acme
