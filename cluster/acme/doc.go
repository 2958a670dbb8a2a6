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
//   - Order: one attempt to obtain a certificate. Only the Raft leader starts an order.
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
// # Rate limits
//
// The leader records an order in the state before it contacts the CA. No node starts another
// order until that order has ended or orderTimeout has passed. The backoff after a failure
// and the CA's Retry-After time are also part of the state, so restarts and leader changes do
// not cause additional orders. A reload ends the backoff, but a token bucket in the state keeps
// the failed validations within the limit of Let's Encrypt. The rules are in plan.go.
//
// # Concurrency
//
// Keeper.Run runs on the caller's goroutine. It starts goroutines only to contact several
// nodes at once, and waits for them. The other methods may be called from any goroutine.
package acme
