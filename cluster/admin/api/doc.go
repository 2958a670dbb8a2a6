// Package api defines the JSON request, response and error types of the hawser admin API.
// The server, the client and the OpenAPI document all use these types.
//
// A failed request returns an [Error]. Programs should branch on its [Reason], because the
// message is intended for people and may change. A command returns an [Outcome], which
// includes the [Effect] on the ring in a dry run. Most reads include a [Source], which
// identifies the responding node and the freshness of its state.
//
// # Encoding
//
// JSON field names use snake_case. Times are in RFC 3339 format and UTC. The name of a
// duration field states its unit. Ring hashes are strings of 16 hexadecimal digits, because
// JSON numbers lose precision above 2^53.
//
// A field tagged omitempty may be absent, and all other fields are always present. Clients
// must ignore unknown fields in responses. The server rejects unknown fields in requests.
//
// The types are plain values and perform no validation. The server checks ranges when it
// applies a command.
package api
