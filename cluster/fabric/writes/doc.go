// Package writes stores publications in replicated streams exactly once and in order, although a stream may be
// electing a leader or the node may be changing its NATS server.
//
// # Rules
//
//  1. Every write has a Nats-Msg-Id, so the stream stores only one of its attempts.
//  2. A stream is stalled while its oldest write has been unacknowledged for stallAfter, an attempt is known to be
//     lost, or the connection has been replaced. New writes then wait, so that they cannot overtake a lost one.
//  3. While a stream is stalled, only its oldest write is repeated. These attempts are called probes. A stream
//     acknowledges in order, so when a probe succeeds, the other writes are lost too and are repeated in order.
//  4. A write is not repeated once a later write to the same channel has been stored. It fails instead.
//  5. If a write has waited for maxWait, all writes of the stream fail. Further writes get a single attempt until
//     one of them succeeds, so that a lasting failure is reported at once.
//
// The package has one timer for each stream with pending writes, and no goroutine. The pending writes are limited
// by Config.MaxWrites and Config.MaxBytes. Beyond these limits, a write fails with code 503.
package writes
