// Package tlsrecord implements the record layer of TLS 1.3 (RFC 8446 §5), and of TLS 1.2 with
// AES-GCM or ChaCha20-Poly1305 (RFC 5246 §6), for the server side of an established connection.
// It performs no handshake and no I/O. crypto/tls performs the
// handshake, and [Conn.Init] then continues the connection from its traffic secrets. The ciphers
// come from the standard library and golang.org/x/crypto.
//
// The package exists because a tls.Conn needs a goroutine that blocks in Read, and several
// kilobytes of buffers. An idle [Conn] holds only secrets and counters. Expanded ciphers are kept
// in a shared [Cache] while a connection is busy.
//
// # Goroutines
//
// A Conn has a reading half (Open, Err) and a writing half (Seal, SealAlert). The two halves may be
// used concurrently, but the caller must serialize the calls to each half. Init and Clear must
// not overlap with any other call. The package starts no goroutines.
//
// # Limits
//
//	resource                                  limit         when the limit is exceeded
//	ciphertext of a record                    16 KiB + 256  ErrOversized, as soon as the header arrives
//	plaintext of a record, including padding  16 KiB        ErrOversized
//	consecutive records without data          16            ErrFlood
//	key updates per Cache.Sweep interval      32            ErrFlood
//	records sealed with one key               2^23          the key is updated, except in TLS 1.2
//
// The first three limits are those of crypto/tls. Unlike crypto/tls, Open rejects a
// change_cipher_spec record, as RFC 8446 §5 requires after the handshake. Like crypto/tls, it
// never renegotiates a TLS 1.2 connection, whose keys therefore last as long as the connection.
//
// # Invariants
//
//   - Each sequence number seals one record. Only one function seals, and it always advances the
//     number. The caller must send every sealed record, in order, or close the connection.
//   - Open returns only authenticated data. After an error, it never returns data again.
//   - Nothing is sealed after an alert or after Clear.
//   - Packages fmt, log/slog and encoding/json never print a secret.
package tlsrecord
